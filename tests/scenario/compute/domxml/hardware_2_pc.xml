<domain type='qemu' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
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
    <model>qemu64</model>
    <topology sockets='1' dies='1' cores='1' threads='1'/>
    <feature policy='require' name='cx16'/>
    <feature policy='require' name='lahf_lm'/>
    <feature policy='require' name='pni'/>
    <feature policy='require' name='sse4.1'/>
    <feature policy='require' name='sse4.2'/>
    <feature policy='require' name='ssse3'/>
    <feature policy='require' name='aes'/>
    <feature policy='disable' name='popcnt'/>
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
    <controller type='scsi' index='0' model='virtio-scsi'>
      <address type='pci' bus='0' slot='5' function='0'/>
    </controller>
    <controller type='sata' index='0'>
      <address type='pci' bus='0' slot='7' function='0'/>
    </controller>
    <disk type='file' device='disk' snapshot='no'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/iso/opencore.iso'/>
      <target dev='sdag' bus='sata'/>
      <transient/>
      <boot order='1'/>
      <alias name='ua-sata0'/>
      <address type='drive' controller='0' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/a.raw'/>
      <target dev='sdd' bus='scsi'/>
      <serial>drive-scsi3</serial>
      <alias name='ua-scsi3'/>
      <address type='drive' controller='0' bus='0' target='0' unit='3'/>
    </disk>
    <graphics type='vnc' socket='/run/atoll/qemu/100/vnc.sock'/>
    <input type='tablet' bus='usb'>
      <address type='usb' bus='1' port='1'/>
    </input>
    <controller type='usb' index='0' model='qemu-xhci' ports='15'>
      <address type='pci' bus='1' slot='27' function='0'/>
    </controller>
    <controller type='usb' index='1' model='piix3-uhci'>
      <address type='pci' bus='0' slot='0x01' function='2'/>
    </controller>
    <video>
      <model type='vga'/>
    </video>
    <memballoon model='virtio' freePageReporting='on'>
      <stats period='2'/>
      <address type='pci' bus='0' slot='3' function='0'/>
    </memballoon>
  </devices>
  <qemu:commandline>
    <qemu:arg value='-device'/>
    <qemu:arg value='{&quot;driver&quot;:&quot;usb-mouse&quot;,&quot;bus&quot;:&quot;usb.0&quot;,&quot;usb_version&quot;:1,&quot;msos-desc&quot;:false}'/>
    <qemu:arg value='-device'/>
    <qemu:arg value='{&quot;driver&quot;:&quot;usb-kbd&quot;,&quot;bus&quot;:&quot;usb.0&quot;}'/>
  </qemu:commandline>
</domain>
