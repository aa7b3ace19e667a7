<domain type='kvm'>
  <name>atoll-100</name>
  <uuid>a7011000-0000-4000-8000-000000000100</uuid>
  <title>g</title>
  <memory unit='MiB'>512</memory>
  <vcpu placement='static'>2</vcpu>
  <os>
    <type arch='x86_64' machine='pc'>hvm</type>
  </os>
  <features>
    <acpi/>
    <apic/>
  </features>
  <cpu mode='host-passthrough' check='none' migratable='on'>
    <topology sockets='1' dies='1' cores='2' threads='1'/>
  </cpu>
  <clock offset='utc'/>
  <on_poweroff>destroy</on_poweroff>
  <on_reboot>restart</on_reboot>
  <on_crash>destroy</on_crash>
  <devices>
    <emulator>/usr/bin/qemu-system-x86_64</emulator>
    <controller type='scsi' index='0' model='virtio-scsi'/>
    <disk type='file' device='disk'>
      <driver name='qemu' type='qcow2' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/100/vm-100-disk-0.qcow2'/>
      <target dev='sda' bus='scsi'/>
      <boot order='1'/>
      <alias name='ua-scsi0'/>
      <address type='drive' controller='0' bus='0' target='0' unit='0'/>
    </disk>
    <interface type='ethernet'>
      <target dev='tap100i0'/>
      <mac address='BC:24:11:00:00:01'/>
      <model type='virtio'/>
      <rom enabled='no'/>
      <alias name='ua-net0'/>
    </interface>
    <graphics type='vnc' socket='/run/atoll/qemu/100/vnc.sock'/>
    <input type='tablet' bus='usb'/>
    <controller type='usb' index='0' model='piix3-uhci'/>
    <video>
      <model type='vga'/>
    </video>
    <channel type='unix'>
      <target type='virtio' name='org.qemu.guest_agent.0'/>
    </channel>
    <memballoon model='virtio' freePageReporting='on'>
      <stats period='2'/>
    </memballoon>
  </devices>
</domain>
