<domain type='qemu' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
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
    <interface type='ethernet'>
      <target dev='tap100i0'/>
      <mac address='BC:24:11:00:00:01'/>
      <model type='virtio'/>
      <boot order='1'/>
      <alias name='ua-net0'/>
    </interface>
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
  <qemu:commandline>
    <qemu:arg value='-global'/>
    <qemu:arg value='x86_64-cpu.guest-phys-bits=39'/>
  </qemu:commandline>
  <qemu:override>
    <qemu:device alias='ua-net0'>
      <qemu:frontend>
        <qemu:property name='host_tunnel' type='bool' value='true'/>
      </qemu:frontend>
    </qemu:device>
  </qemu:override>
</domain>
