<domain type='qemu' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
  <name>atoll-100</name>
  <uuid>a7011000-0000-4000-8000-000000000100</uuid>
  <memory unit='MiB'>512</memory>
  <vcpu placement='static'>1</vcpu>
  <os>
    <type arch='x86_64' machine='q35'>hvm</type>
    <bootmenu enable='yes' timeout='1000'/>
    <bios rebootTimeout='1000'/>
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
  <clock offset='utc'/>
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
    <controller type='pci' index='10' model='pcie-root-port'>
      <address type='pci' bus='0' slot='16' function='0' multifunction='on'/>
    </controller>
    <controller type='pci' index='11' model='pcie-root-port'>
      <address type='pci' bus='0' slot='16' function='3'/>
    </controller>
    <controller type='pci' index='12' model='pcie-root-port'>
      <address type='pci' bus='0' slot='17' function='0' multifunction='on'/>
    </controller>
    <controller type='pci' index='13' model='pcie-root-port'>
      <address type='pci' bus='0' slot='17' function='1'/>
    </controller>
    <interface type='ethernet'>
      <target dev='tap100i0'/>
      <mac address='BC:24:11:00:00:01'/>
      <model type='virtio'/>
      <mtu size='9000'/>
      <boot order='1'/>
      <alias name='ua-net0'/>
      <address type='pci' bus='6' slot='18' function='0'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i1'/>
      <mac address='BC:24:11:00:00:02'/>
      <model type='virtio'/>
      <boot order='2'/>
      <alias name='ua-net1'/>
      <address type='pci' bus='6' slot='19' function='0'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i2'/>
      <mac address='BC:24:11:00:00:03'/>
      <model type='e1000'/>
      <boot order='3'/>
      <alias name='ua-net2'/>
      <address type='pci' bus='6' slot='20' function='0'/>
    </interface>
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
    <hostdev mode='subsystem' type='pci' managed='no'>
      <driver name='vfio'/>
      <source>
        <address domain='0x0000' bus='0x04' slot='0x00' function='0x0'/>
      </source>
      <alias name='ua-hostpci4'/>
      <address type='pci' bus='10' slot='0' function='0'/>
    </hostdev>
    <hostdev mode='subsystem' type='pci' managed='no'>
      <driver name='vfio'/>
      <source>
        <address domain='0x0000' bus='0x07' slot='0x00' function='0x0'/>
      </source>
      <alias name='ua-hostpci7'/>
      <address type='pci' bus='11' slot='0' function='0'/>
    </hostdev>
    <hostdev mode='subsystem' type='pci' managed='no'>
      <driver name='vfio'/>
      <source>
        <address domain='0x0000' bus='0x0d' slot='0x00' function='0x0'/>
      </source>
      <alias name='ua-hostpci13'/>
      <address type='pci' bus='13' slot='0' function='0'/>
    </hostdev>
  </devices>
  <qemu:commandline>
    <qemu:arg value='-global'/>
    <qemu:arg value='ICH9-LPC.acpi-pci-hotplug-with-bridge-support=off'/>
  </qemu:commandline>
</domain>
