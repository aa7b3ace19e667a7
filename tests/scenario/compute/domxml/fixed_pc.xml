<domain type='qemu'>
  <name>atoll-100</name>
  <uuid>a7011000-0000-4000-8000-000000000100</uuid>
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
    <controller type='pci' index='0' model='pci-root'/>
    <controller type='pci' index='1' model='pci-bridge'>
      <address type='pci' bus='0' slot='30' function='0'/>
    </controller>
    <controller type='pci' index='2' model='pci-bridge'>
      <address type='pci' bus='0' slot='31' function='0'/>
    </controller>
    <controller type='pci' index='3' model='pci-bridge'>
      <address type='pci' bus='1' slot='28' function='0'/>
    </controller>
    <controller type='scsi' index='0' model='lsilogic'>
      <address type='pci' bus='0' slot='5' function='0'/>
    </controller>
    <controller type='scsi' index='1' model='lsilogic'>
      <address type='pci' bus='0' slot='6' function='0'/>
    </controller>
    <controller type='scsi' index='2' model='lsilogic'>
      <address type='pci' bus='3' slot='1' function='0'/>
    </controller>
    <controller type='scsi' index='3' model='lsilogic'>
      <address type='pci' bus='3' slot='2' function='0'/>
    </controller>
    <controller type='scsi' index='4' model='lsilogic'>
      <address type='pci' bus='3' slot='3' function='0'/>
    </controller>
    <controller type='sata' index='0'>
      <address type='pci' bus='0' slot='7' function='0'/>
    </controller>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/a.raw'/>
      <target dev='sdag' bus='sata'/>
      <boot order='1'/>
      <alias name='ua-sata0'/>
      <address type='drive' controller='0' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/d.raw'/>
      <target dev='sda' bus='scsi'/>
      <alias name='ua-scsi0'/>
      <address type='drive' controller='0' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/e.raw'/>
      <target dev='sdae' bus='scsi'/>
      <alias name='ua-scsi30'/>
      <address type='drive' controller='4' bus='0' target='0' unit='2'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/b.raw'/>
      <target dev='vda' bus='virtio'/>
      <alias name='ua-virtio0'/>
      <address type='pci' bus='0' slot='10' function='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/c.raw'/>
      <target dev='vdp' bus='virtio'/>
      <alias name='ua-virtio15'/>
      <address type='pci' bus='2' slot='10' function='0'/>
    </disk>
    <interface type='user'>
      <mac address='BC:24:11:00:00:01'/>
      <model type='virtio'/>
      <boot order='2'/>
      <alias name='ua-net0'/>
      <address type='pci' bus='0' slot='18' function='0'/>
    </interface>
    <interface type='user'>
      <mac address='BC:24:11:00:00:02'/>
      <model type='e1000'/>
      <boot order='3'/>
      <alias name='ua-net5'/>
      <address type='pci' bus='0' slot='23' function='0'/>
    </interface>
    <interface type='user'>
      <mac address='BC:24:11:00:00:03'/>
      <model type='virtio'/>
      <boot order='4'/>
      <alias name='ua-net31'/>
      <address type='pci' bus='1' slot='26' function='0'/>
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
    <controller type='virtio-serial' index='0'>
      <address type='pci' bus='0' slot='8' function='0'/>
    </controller>
    <memballoon model='virtio' freePageReporting='on'>
      <stats period='2'/>
      <address type='pci' bus='0' slot='3' function='0'/>
    </memballoon>
    <rng model='virtio'>
      <rate bytes='1024' period='1000'/>
      <backend model='random'>/dev/urandom</backend>
      <address type='pci' bus='1' slot='29' function='0'/>
    </rng>
    <watchdog model='i6300esb'>
      <address type='pci' bus='0' slot='4' function='0'/>
    </watchdog>
    <sound model='ich9'>
      <address type='pci' bus='2' slot='12' function='0'/>
    </sound>
    <audio id='1' type='none'/>
    <shmem name='atoll-shm-100'>
      <model type='ivshmem-plain'/>
      <size unit='M'>4</size>
      <address type='pci' bus='2' slot='11' function='0'/>
    </shmem>
  </devices>
</domain>
