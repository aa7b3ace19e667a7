<domain type='kvm'>
  <name>atoll-100</name>
  <uuid>a7011000-0000-4000-8000-000000000100</uuid>
  <title>g</title>
  <memory unit='MiB'>512</memory>
  <vcpu placement='static'>1</vcpu>
  <os>
    <type arch='x86_64' machine='pc'>hvm</type>
  </os>
  <features>
    <acpi/>
    <apic/>
    <kvm>
      <hidden state='on'/>
    </kvm>
  </features>
  <cpu mode='custom' match='exact' check='none'>
    <model>qemu64</model>
    <topology sockets='1' dies='1' cores='1' threads='1'/>
    <feature policy='require' name='abm'/>
    <feature policy='require' name='aes'/>
    <feature policy='require' name='avx'/>
    <feature policy='require' name='avx2'/>
    <feature policy='require' name='avx512bw'/>
    <feature policy='require' name='avx512cd'/>
    <feature policy='require' name='avx512dq'/>
    <feature policy='require' name='avx512f'/>
    <feature policy='require' name='avx512vl'/>
    <feature policy='require' name='bmi1'/>
    <feature policy='require' name='bmi2'/>
    <feature policy='require' name='cx16'/>
    <feature policy='require' name='f16c'/>
    <feature policy='require' name='fma'/>
    <feature policy='require' name='lahf_lm'/>
    <feature policy='require' name='movbe'/>
    <feature policy='require' name='pni'/>
    <feature policy='require' name='popcnt'/>
    <feature policy='require' name='sse4.1'/>
    <feature policy='require' name='sse4.2'/>
    <feature policy='require' name='ssse3'/>
    <feature policy='require' name='xsave'/>
  </cpu>
  <clock offset='utc'/>
  <on_poweroff>destroy</on_poweroff>
  <on_reboot>restart</on_reboot>
  <on_crash>destroy</on_crash>
  <devices>
    <emulator>/usr/bin/qemu-system-x86_64</emulator>
    <graphics type='vnc' socket='/run/atoll/qemu/100/vnc.sock'/>
    <input type='tablet' bus='usb'/>
    <controller type='usb' index='0' model='piix3-uhci'/>
    <video>
      <model type='vga'/>
    </video>
    <memballoon model='virtio' freePageReporting='on'>
      <stats period='2'/>
    </memballoon>
  </devices>
</domain>
