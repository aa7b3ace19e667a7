<domain type='qemu'>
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
  </features>
  <cpu mode='custom' match='exact' check='none'>
    <model>kvm64</model>
    <topology sockets='1' dies='1' cores='1' threads='1'/>
  </cpu>
  <clock offset='utc'/>
  <on_poweroff>destroy</on_poweroff>
  <on_reboot>restart</on_reboot>
  <on_crash>destroy</on_crash>
  <devices>
    <emulator>/usr/bin/qemu-system-x86_64</emulator>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/a.raw'/>
      <target dev='vda' bus='virtio'/>
      <boot order='1'/>
      <alias name='ua-virtio0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='writethrough' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/b.raw'/>
      <target dev='vdb' bus='virtio'/>
      <alias name='ua-virtio1'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='writeback' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/c.raw'/>
      <target dev='vdc' bus='virtio'/>
      <alias name='ua-virtio2'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='unsafe' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/d.raw'/>
      <target dev='vdd' bus='virtio'/>
      <alias name='ua-virtio3'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='directsync' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/e.raw'/>
      <target dev='vde' bus='virtio'/>
      <alias name='ua-virtio4'/>
    </disk>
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
