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
    <interface type='ethernet'>
      <target dev='tap100i0'/>
      <mac address='BC:24:11:00:00:00'/>
      <model type='virtio'/>
      <boot order='1'/>
      <alias name='ua-net0'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i1'/>
      <mac address='BC:24:11:00:00:01'/>
      <model type='e1000'/>
      <boot order='2'/>
      <alias name='ua-net1'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i2'/>
      <mac address='BC:24:11:00:00:02'/>
      <model type='e1000'/>
      <boot order='3'/>
      <alias name='ua-net2'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i3'/>
      <mac address='BC:24:11:00:00:03'/>
      <model type='e1000-82544gc'/>
      <boot order='4'/>
      <alias name='ua-net3'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i4'/>
      <mac address='BC:24:11:00:00:04'/>
      <model type='e1000-82545em'/>
      <boot order='5'/>
      <alias name='ua-net4'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i5'/>
      <mac address='BC:24:11:00:00:05'/>
      <model type='e1000e'/>
      <boot order='6'/>
      <alias name='ua-net5'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i6'/>
      <mac address='BC:24:11:00:00:06'/>
      <model type='i82551'/>
      <boot order='7'/>
      <alias name='ua-net6'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i7'/>
      <mac address='BC:24:11:00:00:07'/>
      <model type='i82557b'/>
      <boot order='8'/>
      <alias name='ua-net7'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i8'/>
      <mac address='BC:24:11:00:00:08'/>
      <model type='i82559er'/>
      <boot order='9'/>
      <alias name='ua-net8'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i9'/>
      <mac address='BC:24:11:00:00:09'/>
      <model type='ne2k_pci'/>
      <boot order='10'/>
      <alias name='ua-net9'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i10'/>
      <mac address='BC:24:11:00:00:0A'/>
      <model type='pcnet'/>
      <boot order='11'/>
      <alias name='ua-net10'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i11'/>
      <mac address='BC:24:11:00:00:0B'/>
      <model type='rtl8139'/>
      <boot order='12'/>
      <alias name='ua-net11'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i12'/>
      <mac address='BC:24:11:00:00:0C'/>
      <model type='vmxnet3'/>
      <boot order='13'/>
      <alias name='ua-net12'/>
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
</domain>
