<domain type='qemu' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
  <name>atoll-100</name>
  <uuid>a7011000-0000-4000-8000-000000000100</uuid>
  <memory unit='MiB'>512</memory>
  <vcpu placement='static'>1</vcpu>
  <os>
    <type arch='x86_64' machine='q35'>hvm</type>
  </os>
  <features>
    <acpi/>
    <apic/>
  </features>
  <cpu mode='custom' match='exact' check='none'>
    <model>kvm64</model>
    <topology sockets='1' dies='1' cores='1' threads='1'/>
    <feature policy='require' name='lahf_lm'/>
    <feature policy='require' name='sep'/>
  </cpu>
  <clock offset='localtime'>
    <timer name='rtc' tickpolicy='catchup'/>
    <timer name='hpet' present='no'/>
  </clock>
  <on_poweroff>destroy</on_poweroff>
  <on_reboot>restart</on_reboot>
  <on_crash>destroy</on_crash>
  <devices>
    <emulator>/usr/bin/qemu-system-x86_64</emulator>
    <controller type='pci' index='0' model='pcie-root'/>
    <controller type='pci' index='1' model='pcie-root-port'>
      <address type='pci' bus='0' slot='28' function='0' multifunction='on'/>
    </controller>
    <controller type='pci' index='2' model='pcie-root-port'>
      <address type='pci' bus='0' slot='28' function='1'/>
    </controller>
    <controller type='pci' index='3' model='pcie-root-port'>
      <address type='pci' bus='0' slot='28' function='2'/>
    </controller>
    <controller type='pci' index='4' model='pcie-root-port'>
      <address type='pci' bus='0' slot='28' function='3'/>
    </controller>
    <controller type='pci' index='5' model='dmi-to-pci-bridge'>
      <address type='pci' bus='0' slot='30' function='0'/>
    </controller>
    <controller type='pci' index='6' model='pci-bridge'>
      <address type='pci' bus='5' slot='1' function='0'/>
    </controller>
    <controller type='pci' index='7' model='pci-bridge'>
      <address type='pci' bus='5' slot='2' function='0'/>
    </controller>
    <controller type='pci' index='8' model='pci-bridge'>
      <address type='pci' bus='5' slot='3' function='0'/>
    </controller>
    <controller type='pci' index='9' model='pci-bridge'>
      <address type='pci' bus='5' slot='4' function='0'/>
    </controller>
    <controller type='scsi' index='0' model='virtio-scsi'>
      <address type='pci' bus='9' slot='1' function='0'/>
    </controller>
    <controller type='scsi' index='1' model='virtio-scsi'>
      <address type='pci' bus='9' slot='2' function='0'/>
    </controller>
    <controller type='scsi' index='2' model='virtio-scsi'>
      <address type='pci' bus='9' slot='3' function='0'/>
    </controller>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/a.raw'/>
      <target dev='sdao' bus='sata'/>
      <boot order='1'/>
      <alias name='ua-ide0'/>
      <address type='drive' controller='0' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/b.raw'/>
      <target dev='sdap' bus='sata'/>
      <alias name='ua-ide1'/>
      <address type='drive' controller='0' bus='0' target='0' unit='2'/>
    </disk>
    <disk type='file' device='cdrom'>
      <driver name='qemu' type='raw'/>
      <target dev='sdaq' bus='sata'/>
      <readonly/>
      <boot order='2'/>
      <alias name='ua-ide2'/>
      <address type='drive' controller='0' bus='0' target='0' unit='1'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/c.raw'/>
      <target dev='sdb' bus='scsi'/>
      <serial>drive-scsi1</serial>
      <alias name='ua-scsi1'/>
      <address type='drive' controller='1' bus='0' target='0' unit='1'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/d.raw'/>
      <target dev='sdc' bus='scsi'/>
      <serial>own</serial>
      <alias name='ua-scsi2'/>
      <address type='drive' controller='2' bus='0' target='0' unit='2'/>
    </disk>
    <graphics type='vnc' socket='/run/atoll/qemu/100/vnc.sock'/>
    <input type='tablet' bus='usb'>
      <address type='usb' bus='1' port='1'/>
    </input>
    <controller type='usb' index='0' model='qemu-xhci'>
      <address type='pci' bus='7' slot='27' function='0'/>
    </controller>
    <controller type='usb' index='1' model='ich9-ehci1'>
      <address type='pci' bus='0' slot='0x1d' function='7'/>
    </controller>
    <controller type='usb' index='1' model='ich9-uhci1'>
      <master startport='0'/>
      <address type='pci' bus='0' slot='0x1d' function='0' multifunction='on'/>
    </controller>
    <controller type='usb' index='1' model='ich9-uhci2'>
      <master startport='2'/>
      <address type='pci' bus='0' slot='0x1d' function='1'/>
    </controller>
    <controller type='usb' index='1' model='ich9-uhci3'>
      <master startport='4'/>
      <address type='pci' bus='0' slot='0x1d' function='2'/>
    </controller>
    <video>
      <model type='vga'/>
    </video>
    <memballoon model='virtio' freePageReporting='on'>
      <stats period='2'/>
      <address type='pci' bus='6' slot='3' function='0'/>
    </memballoon>
  </devices>
  <qemu:commandline>
    <qemu:arg value='-device'/>
    <qemu:arg value='{&quot;driver&quot;:&quot;usb-kbd&quot;,&quot;bus&quot;:&quot;usb1.0&quot;,&quot;port&quot;:&quot;2&quot;}'/>
  </qemu:commandline>
</domain>
