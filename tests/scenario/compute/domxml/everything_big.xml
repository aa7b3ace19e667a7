<domain type='qemu'>
  <name>atoll-100</name>
  <uuid>a7011000-0000-4000-8000-000000000100</uuid>
  <title>g</title>
  <memory unit='MiB'>512</memory>
  <vcpu placement='static'>1</vcpu>
  <iothreads>31</iothreads>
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
  </cpu>
  <clock offset='utc'/>
  <on_poweroff>destroy</on_poweroff>
  <on_reboot>restart</on_reboot>
  <on_crash>destroy</on_crash>
  <devices>
    <emulator>/usr/bin/qemu-system-x86_64</emulator>
    <controller type='pci' index='0' model='pcie-root'/>
    <controller type='pci' index='1' model='pcie-root-port'/>
    <controller type='pci' index='2' model='pcie-root-port'/>
    <controller type='pci' index='3' model='pcie-root-port'/>
    <controller type='pci' index='4' model='pcie-root-port'/>
    <controller type='pci' index='5' model='pcie-root-port'/>
    <controller type='pci' index='6' model='pcie-root-port'/>
    <controller type='pci' index='7' model='pcie-root-port'/>
    <controller type='pci' index='8' model='pcie-root-port'/>
    <controller type='pci' index='9' model='pcie-root-port'/>
    <controller type='pci' index='10' model='pcie-root-port'/>
    <controller type='pci' index='11' model='pcie-root-port'/>
    <controller type='pci' index='12' model='pcie-root-port'/>
    <controller type='pci' index='13' model='pcie-root-port'/>
    <controller type='pci' index='14' model='pcie-root-port'/>
    <controller type='pci' index='15' model='pcie-root-port'/>
    <controller type='pci' index='16' model='pcie-root-port'/>
    <controller type='pci' index='17' model='pcie-root-port'/>
    <controller type='pci' index='18' model='pcie-root-port'/>
    <controller type='pci' index='19' model='pcie-root-port'/>
    <controller type='pci' index='20' model='pcie-root-port'/>
    <controller type='pci' index='21' model='pcie-root-port'/>
    <controller type='pci' index='22' model='pcie-root-port'/>
    <controller type='pci' index='23' model='pcie-root-port'/>
    <controller type='pci' index='24' model='pcie-root-port'/>
    <controller type='pci' index='25' model='pcie-root-port'/>
    <controller type='pci' index='26' model='pcie-root-port'/>
    <controller type='pci' index='27' model='pcie-root-port'/>
    <controller type='pci' index='28' model='pcie-root-port'/>
    <controller type='pci' index='29' model='pcie-root-port'/>
    <controller type='pci' index='30' model='pcie-root-port'/>
    <controller type='pci' index='31' model='pcie-root-port'/>
    <controller type='pci' index='32' model='pcie-root-port'/>
    <controller type='pci' index='33' model='pcie-root-port'/>
    <controller type='pci' index='34' model='pcie-root-port'/>
    <controller type='pci' index='35' model='pcie-root-port'/>
    <controller type='pci' index='36' model='pcie-root-port'/>
    <controller type='pci' index='37' model='pcie-root-port'/>
    <controller type='pci' index='38' model='pcie-root-port'/>
    <controller type='pci' index='39' model='pcie-root-port'/>
    <controller type='pci' index='40' model='pcie-root-port'/>
    <controller type='pci' index='41' model='pcie-root-port'/>
    <controller type='pci' index='42' model='pcie-root-port'/>
    <controller type='pci' index='43' model='pcie-root-port'/>
    <controller type='pci' index='44' model='pcie-root-port'/>
    <controller type='pci' index='45' model='pcie-root-port'/>
    <controller type='pci' index='46' model='pcie-root-port'/>
    <controller type='pci' index='47' model='pcie-root-port'/>
    <controller type='pci' index='48' model='pcie-root-port'/>
    <controller type='pci' index='49' model='pcie-root-port'/>
    <controller type='pci' index='50' model='pcie-root-port'/>
    <controller type='pci' index='51' model='pcie-root-port'/>
    <controller type='pci' index='52' model='pcie-root-port'/>
    <controller type='pci' index='53' model='pcie-root-port'/>
    <controller type='pci' index='54' model='pcie-root-port'/>
    <controller type='pci' index='55' model='pcie-root-port'/>
    <controller type='pci' index='56' model='pcie-root-port'/>
    <controller type='pci' index='57' model='pcie-root-port'/>
    <controller type='pci' index='58' model='pcie-root-port'/>
    <controller type='pci' index='59' model='pcie-root-port'/>
    <controller type='pci' index='60' model='pcie-root-port'/>
    <controller type='pci' index='61' model='pcie-root-port'/>
    <controller type='pci' index='62' model='pcie-root-port'/>
    <controller type='pci' index='63' model='pcie-root-port'/>
    <controller type='pci' index='64' model='pcie-root-port'/>
    <controller type='pci' index='65' model='pcie-root-port'/>
    <controller type='pci' index='66' model='pcie-root-port'/>
    <controller type='pci' index='67' model='pcie-root-port'/>
    <controller type='pci' index='68' model='pcie-root-port'/>
    <controller type='pci' index='69' model='pcie-root-port'/>
    <controller type='pci' index='70' model='pcie-root-port'/>
    <controller type='pci' index='71' model='pcie-root-port'/>
    <controller type='pci' index='72' model='pcie-root-port'/>
    <controller type='pci' index='73' model='pcie-root-port'/>
    <controller type='pci' index='74' model='pcie-root-port'/>
    <controller type='pci' index='75' model='pcie-root-port'/>
    <controller type='pci' index='76' model='pcie-root-port'/>
    <controller type='pci' index='77' model='pcie-root-port'/>
    <controller type='pci' index='78' model='pcie-root-port'/>
    <controller type='pci' index='79' model='pcie-root-port'/>
    <controller type='pci' index='80' model='pcie-root-port'/>
    <controller type='pci' index='81' model='pcie-root-port'/>
    <controller type='pci' index='82' model='pcie-root-port'/>
    <controller type='pci' index='83' model='pcie-root-port'/>
    <controller type='pci' index='84' model='pcie-root-port'/>
    <controller type='pci' index='85' model='pcie-root-port'/>
    <controller type='pci' index='86' model='pcie-root-port'/>
    <controller type='pci' index='87' model='pcie-root-port'/>
    <controller type='pci' index='88' model='pcie-root-port'/>
    <controller type='pci' index='89' model='pcie-root-port'/>
    <controller type='pci' index='90' model='pcie-root-port'/>
    <controller type='scsi' index='0' model='virtio-scsi'>
      <driver iothread='1'/>
    </controller>
    <controller type='scsi' index='1' model='virtio-scsi'>
      <driver iothread='2'/>
    </controller>
    <controller type='scsi' index='2' model='virtio-scsi'>
      <driver iothread='3'/>
    </controller>
    <controller type='scsi' index='3' model='virtio-scsi'>
      <driver iothread='4'/>
    </controller>
    <controller type='scsi' index='4' model='virtio-scsi'>
      <driver iothread='5'/>
    </controller>
    <controller type='scsi' index='5' model='virtio-scsi'>
      <driver iothread='6'/>
    </controller>
    <controller type='scsi' index='6' model='virtio-scsi'>
      <driver iothread='7'/>
    </controller>
    <controller type='scsi' index='7' model='virtio-scsi'>
      <driver iothread='8'/>
    </controller>
    <controller type='scsi' index='8' model='virtio-scsi'>
      <driver iothread='9'/>
    </controller>
    <controller type='scsi' index='9' model='virtio-scsi'>
      <driver iothread='10'/>
    </controller>
    <controller type='scsi' index='10' model='virtio-scsi'>
      <driver iothread='11'/>
    </controller>
    <controller type='scsi' index='11' model='virtio-scsi'>
      <driver iothread='12'/>
    </controller>
    <controller type='scsi' index='12' model='virtio-scsi'>
      <driver iothread='13'/>
    </controller>
    <controller type='scsi' index='13' model='virtio-scsi'>
      <driver iothread='14'/>
    </controller>
    <controller type='scsi' index='14' model='virtio-scsi'>
      <driver iothread='15'/>
    </controller>
    <controller type='scsi' index='15' model='virtio-scsi'>
      <driver iothread='16'/>
    </controller>
    <controller type='scsi' index='16' model='virtio-scsi'>
      <driver iothread='17'/>
    </controller>
    <controller type='scsi' index='17' model='virtio-scsi'>
      <driver iothread='18'/>
    </controller>
    <controller type='scsi' index='18' model='virtio-scsi'>
      <driver iothread='19'/>
    </controller>
    <controller type='scsi' index='19' model='virtio-scsi'>
      <driver iothread='20'/>
    </controller>
    <controller type='scsi' index='20' model='virtio-scsi'>
      <driver iothread='21'/>
    </controller>
    <controller type='scsi' index='21' model='virtio-scsi'>
      <driver iothread='22'/>
    </controller>
    <controller type='scsi' index='22' model='virtio-scsi'>
      <driver iothread='23'/>
    </controller>
    <controller type='scsi' index='23' model='virtio-scsi'>
      <driver iothread='24'/>
    </controller>
    <controller type='scsi' index='24' model='virtio-scsi'>
      <driver iothread='25'/>
    </controller>
    <controller type='scsi' index='25' model='virtio-scsi'>
      <driver iothread='26'/>
    </controller>
    <controller type='scsi' index='26' model='virtio-scsi'>
      <driver iothread='27'/>
    </controller>
    <controller type='scsi' index='27' model='virtio-scsi'>
      <driver iothread='28'/>
    </controller>
    <controller type='scsi' index='28' model='virtio-scsi'>
      <driver iothread='29'/>
    </controller>
    <controller type='scsi' index='29' model='virtio-scsi'>
      <driver iothread='30'/>
    </controller>
    <controller type='scsi' index='30' model='virtio-scsi'>
      <driver iothread='31'/>
    </controller>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s0.raw'/>
      <target dev='sda' bus='scsi'/>
      <boot order='1'/>
      <alias name='ua-scsi0'/>
      <address type='drive' controller='0' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s1.raw'/>
      <target dev='sdb' bus='scsi'/>
      <alias name='ua-scsi1'/>
      <address type='drive' controller='1' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s2.raw'/>
      <target dev='sdc' bus='scsi'/>
      <alias name='ua-scsi2'/>
      <address type='drive' controller='2' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s3.raw'/>
      <target dev='sdd' bus='scsi'/>
      <alias name='ua-scsi3'/>
      <address type='drive' controller='3' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s4.raw'/>
      <target dev='sde' bus='scsi'/>
      <alias name='ua-scsi4'/>
      <address type='drive' controller='4' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s5.raw'/>
      <target dev='sdf' bus='scsi'/>
      <alias name='ua-scsi5'/>
      <address type='drive' controller='5' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s6.raw'/>
      <target dev='sdg' bus='scsi'/>
      <alias name='ua-scsi6'/>
      <address type='drive' controller='6' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s7.raw'/>
      <target dev='sdh' bus='scsi'/>
      <alias name='ua-scsi7'/>
      <address type='drive' controller='7' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s8.raw'/>
      <target dev='sdi' bus='scsi'/>
      <alias name='ua-scsi8'/>
      <address type='drive' controller='8' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s9.raw'/>
      <target dev='sdj' bus='scsi'/>
      <alias name='ua-scsi9'/>
      <address type='drive' controller='9' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s10.raw'/>
      <target dev='sdk' bus='scsi'/>
      <alias name='ua-scsi10'/>
      <address type='drive' controller='10' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s11.raw'/>
      <target dev='sdl' bus='scsi'/>
      <alias name='ua-scsi11'/>
      <address type='drive' controller='11' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s12.raw'/>
      <target dev='sdm' bus='scsi'/>
      <alias name='ua-scsi12'/>
      <address type='drive' controller='12' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s13.raw'/>
      <target dev='sdn' bus='scsi'/>
      <alias name='ua-scsi13'/>
      <address type='drive' controller='13' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s14.raw'/>
      <target dev='sdo' bus='scsi'/>
      <alias name='ua-scsi14'/>
      <address type='drive' controller='14' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s15.raw'/>
      <target dev='sdp' bus='scsi'/>
      <alias name='ua-scsi15'/>
      <address type='drive' controller='15' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s16.raw'/>
      <target dev='sdq' bus='scsi'/>
      <alias name='ua-scsi16'/>
      <address type='drive' controller='16' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s17.raw'/>
      <target dev='sdr' bus='scsi'/>
      <alias name='ua-scsi17'/>
      <address type='drive' controller='17' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s18.raw'/>
      <target dev='sds' bus='scsi'/>
      <alias name='ua-scsi18'/>
      <address type='drive' controller='18' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s19.raw'/>
      <target dev='sdt' bus='scsi'/>
      <alias name='ua-scsi19'/>
      <address type='drive' controller='19' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s20.raw'/>
      <target dev='sdu' bus='scsi'/>
      <alias name='ua-scsi20'/>
      <address type='drive' controller='20' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s21.raw'/>
      <target dev='sdv' bus='scsi'/>
      <alias name='ua-scsi21'/>
      <address type='drive' controller='21' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s22.raw'/>
      <target dev='sdw' bus='scsi'/>
      <alias name='ua-scsi22'/>
      <address type='drive' controller='22' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s23.raw'/>
      <target dev='sdx' bus='scsi'/>
      <alias name='ua-scsi23'/>
      <address type='drive' controller='23' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s24.raw'/>
      <target dev='sdy' bus='scsi'/>
      <alias name='ua-scsi24'/>
      <address type='drive' controller='24' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s25.raw'/>
      <target dev='sdz' bus='scsi'/>
      <alias name='ua-scsi25'/>
      <address type='drive' controller='25' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s26.raw'/>
      <target dev='sdaa' bus='scsi'/>
      <alias name='ua-scsi26'/>
      <address type='drive' controller='26' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s27.raw'/>
      <target dev='sdab' bus='scsi'/>
      <alias name='ua-scsi27'/>
      <address type='drive' controller='27' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s28.raw'/>
      <target dev='sdac' bus='scsi'/>
      <alias name='ua-scsi28'/>
      <address type='drive' controller='28' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s29.raw'/>
      <target dev='sdad' bus='scsi'/>
      <alias name='ua-scsi29'/>
      <address type='drive' controller='29' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/s30.raw'/>
      <target dev='sdae' bus='scsi'/>
      <alias name='ua-scsi30'/>
      <address type='drive' controller='30' bus='0' target='0' unit='0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/v0.raw'/>
      <target dev='vda' bus='virtio'/>
      <alias name='ua-virtio0'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/v1.raw'/>
      <target dev='vdb' bus='virtio'/>
      <alias name='ua-virtio1'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/v2.raw'/>
      <target dev='vdc' bus='virtio'/>
      <alias name='ua-virtio2'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/v3.raw'/>
      <target dev='vdd' bus='virtio'/>
      <alias name='ua-virtio3'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/v4.raw'/>
      <target dev='vde' bus='virtio'/>
      <alias name='ua-virtio4'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/v5.raw'/>
      <target dev='vdf' bus='virtio'/>
      <alias name='ua-virtio5'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/v6.raw'/>
      <target dev='vdg' bus='virtio'/>
      <alias name='ua-virtio6'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/v7.raw'/>
      <target dev='vdh' bus='virtio'/>
      <alias name='ua-virtio7'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/v8.raw'/>
      <target dev='vdi' bus='virtio'/>
      <alias name='ua-virtio8'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/v9.raw'/>
      <target dev='vdj' bus='virtio'/>
      <alias name='ua-virtio9'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/v10.raw'/>
      <target dev='vdk' bus='virtio'/>
      <alias name='ua-virtio10'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/v11.raw'/>
      <target dev='vdl' bus='virtio'/>
      <alias name='ua-virtio11'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/v12.raw'/>
      <target dev='vdm' bus='virtio'/>
      <alias name='ua-virtio12'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/v13.raw'/>
      <target dev='vdn' bus='virtio'/>
      <alias name='ua-virtio13'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/v14.raw'/>
      <target dev='vdo' bus='virtio'/>
      <alias name='ua-virtio14'/>
    </disk>
    <disk type='file' device='disk'>
      <driver name='qemu' type='raw' cache='none' io='threads' discard='ignore' detect_zeroes='on'/>
      <source file='/srv/v15.raw'/>
      <target dev='vdp' bus='virtio'/>
      <alias name='ua-virtio15'/>
    </disk>
    <interface type='ethernet'>
      <target dev='tap100i0'/>
      <mac address='BC:24:11:00:01:00'/>
      <model type='virtio'/>
      <boot order='2'/>
      <alias name='ua-net0'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i1'/>
      <mac address='BC:24:11:00:01:01'/>
      <model type='virtio'/>
      <boot order='3'/>
      <alias name='ua-net1'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i2'/>
      <mac address='BC:24:11:00:01:02'/>
      <model type='virtio'/>
      <boot order='4'/>
      <alias name='ua-net2'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i3'/>
      <mac address='BC:24:11:00:01:03'/>
      <model type='virtio'/>
      <boot order='5'/>
      <alias name='ua-net3'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i4'/>
      <mac address='BC:24:11:00:01:04'/>
      <model type='virtio'/>
      <boot order='6'/>
      <alias name='ua-net4'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i5'/>
      <mac address='BC:24:11:00:01:05'/>
      <model type='virtio'/>
      <boot order='7'/>
      <alias name='ua-net5'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i6'/>
      <mac address='BC:24:11:00:01:06'/>
      <model type='virtio'/>
      <boot order='8'/>
      <alias name='ua-net6'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i7'/>
      <mac address='BC:24:11:00:01:07'/>
      <model type='virtio'/>
      <boot order='9'/>
      <alias name='ua-net7'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i8'/>
      <mac address='BC:24:11:00:01:08'/>
      <model type='virtio'/>
      <boot order='10'/>
      <alias name='ua-net8'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i9'/>
      <mac address='BC:24:11:00:01:09'/>
      <model type='virtio'/>
      <boot order='11'/>
      <alias name='ua-net9'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i10'/>
      <mac address='BC:24:11:00:01:0A'/>
      <model type='virtio'/>
      <boot order='12'/>
      <alias name='ua-net10'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i11'/>
      <mac address='BC:24:11:00:01:0B'/>
      <model type='virtio'/>
      <boot order='13'/>
      <alias name='ua-net11'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i12'/>
      <mac address='BC:24:11:00:01:0C'/>
      <model type='virtio'/>
      <boot order='14'/>
      <alias name='ua-net12'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i13'/>
      <mac address='BC:24:11:00:01:0D'/>
      <model type='virtio'/>
      <boot order='15'/>
      <alias name='ua-net13'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i14'/>
      <mac address='BC:24:11:00:01:0E'/>
      <model type='virtio'/>
      <boot order='16'/>
      <alias name='ua-net14'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i15'/>
      <mac address='BC:24:11:00:01:0F'/>
      <model type='virtio'/>
      <boot order='17'/>
      <alias name='ua-net15'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i16'/>
      <mac address='BC:24:11:00:01:10'/>
      <model type='virtio'/>
      <boot order='18'/>
      <alias name='ua-net16'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i17'/>
      <mac address='BC:24:11:00:01:11'/>
      <model type='virtio'/>
      <boot order='19'/>
      <alias name='ua-net17'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i18'/>
      <mac address='BC:24:11:00:01:12'/>
      <model type='virtio'/>
      <boot order='20'/>
      <alias name='ua-net18'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i19'/>
      <mac address='BC:24:11:00:01:13'/>
      <model type='virtio'/>
      <boot order='21'/>
      <alias name='ua-net19'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i20'/>
      <mac address='BC:24:11:00:01:14'/>
      <model type='virtio'/>
      <boot order='22'/>
      <alias name='ua-net20'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i21'/>
      <mac address='BC:24:11:00:01:15'/>
      <model type='virtio'/>
      <boot order='23'/>
      <alias name='ua-net21'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i22'/>
      <mac address='BC:24:11:00:01:16'/>
      <model type='virtio'/>
      <boot order='24'/>
      <alias name='ua-net22'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i23'/>
      <mac address='BC:24:11:00:01:17'/>
      <model type='virtio'/>
      <boot order='25'/>
      <alias name='ua-net23'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i24'/>
      <mac address='BC:24:11:00:01:18'/>
      <model type='virtio'/>
      <boot order='26'/>
      <alias name='ua-net24'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i25'/>
      <mac address='BC:24:11:00:01:19'/>
      <model type='virtio'/>
      <boot order='27'/>
      <alias name='ua-net25'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i26'/>
      <mac address='BC:24:11:00:01:1A'/>
      <model type='virtio'/>
      <boot order='28'/>
      <alias name='ua-net26'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i27'/>
      <mac address='BC:24:11:00:01:1B'/>
      <model type='virtio'/>
      <boot order='29'/>
      <alias name='ua-net27'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i28'/>
      <mac address='BC:24:11:00:01:1C'/>
      <model type='virtio'/>
      <boot order='30'/>
      <alias name='ua-net28'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i29'/>
      <mac address='BC:24:11:00:01:1D'/>
      <model type='virtio'/>
      <boot order='31'/>
      <alias name='ua-net29'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i30'/>
      <mac address='BC:24:11:00:01:1E'/>
      <model type='virtio'/>
      <boot order='32'/>
      <alias name='ua-net30'/>
    </interface>
    <interface type='ethernet'>
      <target dev='tap100i31'/>
      <mac address='BC:24:11:00:01:1F'/>
      <model type='virtio'/>
      <boot order='33'/>
      <alias name='ua-net31'/>
    </interface>
    <graphics type='vnc' socket='/run/atoll/qemu/100/vnc.sock'/>
    <input type='tablet' bus='usb'/>
    <controller type='usb' index='0' model='qemu-xhci'/>
    <video>
      <model type='vga'/>
    </video>
    <memballoon model='virtio' freePageReporting='on'>
      <stats period='2'/>
    </memballoon>
  </devices>
</domain>
