<domain type='kvm' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
  <name>atoll-100</name>
  <uuid>a7011000-0000-4000-8000-000000000100</uuid>
  <memory unit='MiB'>512</memory>
  <vcpu placement='static'>1</vcpu>
  <os>
    <type arch='x86_64' machine='pc-i440fx-5.1'>hvm</type>
    <bootmenu enable='yes' timeout='1000'/>
    <bios rebootTimeout='1000'/>
  </os>
  <features>
    <acpi/>
    <apic/>
    <hyperv mode='custom'>
      <relaxed state='on'/>
      <vapic state='on'/>
      <spinlocks state='on' retries='8191'/>
      <tlbflush state='on'/>
    </hyperv>
  </features>
  <cpu mode='custom' match='exact' check='none'>
    <model>qemu64</model>
    <topology sockets='1' dies='1' cores='1' threads='1'/>
    <feature policy='require' name='cx16'/>
    <feature policy='require' name='lahf_lm'/>
    <feature policy='require' name='pni'/>
    <feature policy='require' name='popcnt'/>
    <feature policy='require' name='sse4.2'/>
    <feature policy='require' name='ssse3'/>
    <feature policy='disable' name='sse4.1'/>
    <feature policy='require' name='pclmuldq'/>
  </cpu>
  <clock offset='localtime'>
    <timer name='rtc' tickpolicy='catchup'/>
    <timer name='hpet' present='no'/>
    <timer name='hypervclock' present='yes'/>
  </clock>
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
    <graphics type='vnc' socket='/run/atoll/qemu/100/vnc.sock'/>
    <graphics type='spice' passwd='expired' passwdValidTo='1970-01-01T00:00:01'>
      <listen type='socket' socket='/run/atoll/qemu/100/spice.sock'/>
    </graphics>
    <channel type='spicevmc'>
      <target type='virtio' name='com.redhat.spice.0'/>
      <address type='virtio-serial' controller='1' bus='0' port='1'/>
    </channel>
    <input type='tablet' bus='usb'>
      <address type='usb' bus='1' port='1'/>
    </input>
    <controller type='usb' index='0' model='ich9-ehci1'>
      <address type='pci' bus='0' slot='0x1d' function='7'/>
    </controller>
    <controller type='usb' index='0' model='ich9-uhci1'>
      <master startport='0'/>
      <address type='pci' bus='0' slot='0x1d' function='0' multifunction='on'/>
    </controller>
    <controller type='usb' index='0' model='ich9-uhci2'>
      <master startport='2'/>
      <address type='pci' bus='0' slot='0x1d' function='1'/>
    </controller>
    <controller type='usb' index='0' model='ich9-uhci3'>
      <master startport='4'/>
      <address type='pci' bus='0' slot='0x1d' function='2'/>
    </controller>
    <controller type='usb' index='1' model='piix3-uhci'>
      <address type='pci' bus='0' slot='0x01' function='2'/>
    </controller>
    <controller type='usb' index='2' model='nec-xhci'>
      <address type='pci' bus='1' slot='27' function='0'/>
    </controller>
    <video>
      <model type='qxl' heads='1'/>
    </video>
    <video>
      <model type='qxl' heads='1'/>
      <address type='pci' bus='0' slot='24' function='0'/>
    </video>
    <channel type='unix'>
      <target type='virtio' name='org.qemu.guest_agent.0'/>
    </channel>
    <controller type='virtio-serial' index='0'>
      <address type='pci' bus='0' slot='8' function='0'/>
    </controller>
    <controller type='virtio-serial' index='1'>
      <address type='pci' bus='0' slot='9' function='0'/>
    </controller>
    <memballoon model='virtio'>
      <stats period='2'/>
      <address type='pci' bus='0' slot='3' function='0'/>
    </memballoon>
    <hostdev mode='subsystem' type='usb'>
      <source>
        <address bus='1' device='5'/>
      </source>
      <alias name='ua-usb0'/>
      <address type='usb' bus='2'/>
    </hostdev>
  </devices>
  <qemu:commandline>
    <qemu:arg value='-global'/>
    <qemu:arg value='x86_64-cpu.kvm-pv-unhalt=off'/>
  </qemu:commandline>
</domain>
