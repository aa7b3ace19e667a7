CREATE TABLE tree(path TEXT PRIMARY KEY, number INTEGER, bytes BLOB);
CREATE TABLE done(number INTEGER PRIMARY KEY, at INTEGER, id BLOB);
CREATE TABLE revision(one INTEGER PRIMARY KEY, epoch INTEGER, number INTEGER);
INSERT INTO revision VALUES(1, 1, 86);
INSERT INTO tree VALUES('.state/backup/jobs/nightly', 29, x'0a0a323230302d30312d303110f6fc8bda061a0673746f7265642000');
INSERT INTO tree VALUES('.state/fleet/office/head', 76, x'0800100018002003');
INSERT INTO tree VALUES('.state/fleet/office/member-0001', 77, x'0801121434336435633234633264383861626234303030311a086f66666963652d3120012801300338fafc8bda064000480050675a0673746f7265646001688407720673746f7265647800800100880100a00101a80100b001fafc8bda06ba014b555049443a73746f7265643a37363131303043343a36434543323034383a36423432464537393a666c6565746d656d6265723a6f66666963652d313a61646d696e4070766521746573743ac00100d00100f20107616e6e40707665f80101800201880200900200a00201a80201c202203861306166656630613861313532623433373763323032666134303663313966d00200d80200e00200');
INSERT INTO tree VALUES('.state/fleet/office/seat-13', 77, CAST('43d5c24c2d88abb40001' AS BLOB));
INSERT INTO tree VALUES('.state/fleet/web/head', 60, x'0800100018002003');
INSERT INTO tree VALUES('.state/fleet/web/member-0001', 60, x'0801121437316430356538656566346164656135303030311a057765622d3120012801300338f8fc8bda064000480050665a0673746f7265646001688407720673746f7265647800800100880100a00101a80100b001f8fc8bda06ba0148555049443a73746f7265643a32323441423841313a36303730343332313a36423432464537373a666c6565746d656d6265723a7765622d313a61646d696e4070766521746573743ac00100d00100f80100800200880200900200c202203939383539346135373466653036306566333565643336353633333930643963d00200d80200e00200');
INSERT INTO tree VALUES('.state/ha/lrm/stored', 95, x'08a5d6cbafbcf59c8b591213776169745f666f725f6167656e745f6c6f636b1a07726573746172742888fd8bda06');
INSERT INTO tree VALUES('.state/ha/node/stored', 4, x'0a066f6e6c696e6518f0fc8bda06');
INSERT INTO tree VALUES('.state/key/stored', 1, x'0a2016ca6e6f999cb66e52566f1bb60b629590b9b1b0307f9ef6925bd92a9799b4c7');
INSERT INTO tree VALUES('.state/recovery/shop/run-0', 93, x'0a7008001205636865636b1a026f6b2881fd8bda063087fd8bda063a0e61646d696e4070766521746573744245555049443a73746f7265643a31313734453730363a38304242463543303a36423432464538313a706c616e636865636b3a73686f703a61646d696e4070766521746573743a120473686f701a0366617220a0db053a51086410cc081a05766d313030220471656d75320673746f7265643a05746865726542026f6b5a287661756c743a6261636b75702f766d2f3130302f323032372d30312d31305430333a34333a35375a6004');
INSERT INTO tree VALUES('.state/recovery/shop/state', 94, x'0aa9010864120471656d751a05766d313030220473686f7030808080203a617b226e657430223a2276697274696f3d42433a32343a31313a36333a33423a32462c6272696467653d766d627230222c227363736930223a226c6f63616c3a3130305c2f766d2d3130302d6469736b2d302e71636f77322c73697a653d3147227d4800500058008a0120613930633139376239633632306564353136623336616234333731323961333098010112130a0a7065726d697373696f6e12033130303000125b0a04706f6f6c120473686f70221e636f6d6d656e743d6125323074656e616e7426706f6f6c69643d73686f70222b75736572733d616e6e2534307076652670726f7061676174653d3126726f6c65733d505645564d55736572300012ed010a04726f6c651209505645564d5573657222d701726f6c6569643d505645564d557365722670726976733d564d2e4175646974253243564d2e4261636b7570253243564d2e436f6e6669672e4344524f4d253243564d2e436f6e6669672e436c6f7564696e6974253243564d2e436f6e736f6c65253243564d2e47756573744167656e742e4175646974253243564d2e47756573744167656e742e46696c6552656164253243564d2e47756573744167656e742e46696c6553797374656d4d676d74253243564d2e47756573744167656e742e46696c655772697465253243564d2e506f7765724d676d7430003081fd8bda066a450864120471656d751a05766d313030220473686f70308080802058008a01206139306331393762396336323065643531366233366162343337313239613330980101a80100');
INSERT INTO tree VALUES('authkey.pub', 1, CAST('-----BEGIN PUBLIC KEY-----
MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEApp7HfhKPTZbf4KcL1IpO
dHFBZYeGhw+jzq9er0tjkAk9bK8Z8iL5HqFQ1fI8/Gi1bqDPtqY2xT6lS2T5RLyx
PEhKv3wtEwuFcDDHHSYMIagOcmcwBzpRVYaXG60GKJ4zTTqcecA2vAlJ2ElsdxTS
k79qtbQpRZTSkpUzR1paZuGrBWB8Q66X090Dt80vmYsUxcEpc9IkBjNbDQ++cVWk
/qoL7FVfDS4tIGnJLNf9kl6fNyfnou3IyVYdDap4OVM/QFfwe8Li1YZZ6yP6uUSD
CvW+L10LTwfOMGvj1mv+/g96FHuHw7DUI8Y+YqKlcxNIxRaw0ozW84btipU751u8
xQIDAQAB
-----END PUBLIC KEY-----
' AS BLOB));
INSERT INTO tree VALUES('domains.cfg', 39, CAST('pam: pam
	comment Linux PAM standard authentication

pve: pve
	comment Atoll authentication server

ldap: corp
	server1 127.0.0.1
	base_dn dc=example,dc=org
	user_attr uid
' AS BLOB));
INSERT INTO tree VALUES('firewall/100.fw', 38, CAST('[OPTIONS]
enable: 1

[RULES]
IN ACCEPT -p tcp -dport 22 # [id=rf2f629e]
' AS BLOB));
INSERT INTO tree VALUES('fleets.cfg', 61, CAST('plain: web
	count 1
	template 900
	version 1
	owner admin@pve!test
	keep-backups 30d

desktop: office
	template 900
	version 1
	owner admin@pve!test
	group staff
	mode personal
	spares 0
' AS BLOB));
INSERT INTO tree VALUES('jobs.cfg', 28, CAST('vzdump: nightly
	schedule 2200-01-01
	all 1
	storage local
' AS BLOB));
INSERT INTO tree VALUES('nodes/stored/lxc/101.conf', 27, CAST('arch: amd64
hostname: ct101
memory: 64
net0: name=eth0,bridge=vmbr0,hwaddr=BC:24:11:9B:81:67,ip=dhcp,type=veth
ostype: unmanaged
rootfs: local:101/subvol-101-disk-0.subvol,size=0T
swap: 0
unprivileged: 1
parent: first
#atoll-identity: 101 f5a9aa77e69d96eef2c419ad33bc0b04

[first]
arch: amd64
hostname: ct101
memory: 64
net0: name=eth0,bridge=vmbr0,hwaddr=BC:24:11:9B:81:67,ip=dhcp,type=veth
ostype: unmanaged
rootfs: local:101/subvol-101-disk-0.subvol,size=0T
swap: 0
unprivileged: 1
snaptime: 1799552629
' AS BLOB));
INSERT INTO tree VALUES('nodes/stored/lxc/102.conf', 56, CAST('arch: amd64
hostname: web-1
memory: 64
net0: name=eth0,bridge=vmbr0,hwaddr=BC:24:11:70:F1:91,ip=dhcp,type=veth
onboot: 1
ostype: unmanaged
rootfs: local:102/subvol-102-disk-0.subvol,size=0T
swap: 0
unprivileged: 1
#atoll-identity: 102 998594a574fe060ef35ed36563390d9c
' AS BLOB));
INSERT INTO tree VALUES('nodes/stored/lxc/103.conf', 71, CAST('arch: amd64
hostname: office-1
memory: 64
net0: name=eth0,bridge=vmbr0,hwaddr=BC:24:11:67:5D:BC,ip=dhcp,type=veth
ostype: unmanaged
rootfs: local:103/subvol-103-disk-0.subvol,size=0T
swap: 0
unprivileged: 1
#atoll-identity: 103 8a0afef0a8a152b4377c202fa406c19f
' AS BLOB));
INSERT INTO tree VALUES('nodes/stored/lxc/900.conf', 44, CAST('arch: amd64
hostname: ct900
memory: 64
net0: name=eth0,bridge=vmbr0,hwaddr=BC:24:11:B6:08:2B,ip=dhcp,type=veth
ostype: unmanaged
rootfs: local:900/base-900-disk-0.subvol,size=0T
swap: 0
template: 1
unprivileged: 1
#atoll-identity: 900 1b009481b8877ccaaf4d8839871e30cf
' AS BLOB));
INSERT INTO tree VALUES('nodes/stored/qemu-server/100.conf', 87, CAST('#notes%3A two
#lines
boot: order=scsi0;net0
hardware-version: 3
memory: 64
name: vm100
net0: virtio=BC:24:11:63:3B:2F,bridge=vmbr0
pci-layout: fixed
scsi0: local:100/vm-100-disk-0.qcow2,size=1G
smbios1: uuid=10371517-fc0e-4a75-ae1b-031236f1f62c
vmgenid: 3abbf1e4-1719-4365-be3e-a7020543a771
meta: creation-qemu=7.2.22,ctime=1799552629
parent: first
#atoll-identity: 100 a90c197b9c620ed516b36ab437129a30

[first]
boot: order=scsi0;net0
hardware-version: 3
memory: 64
name: vm100
net0: virtio=BC:24:11:63:3B:2F,bridge=vmbr0
pci-layout: fixed
scsi0: local:100/vm-100-disk-0.qcow2,size=1G
smbios1: uuid=10371517-fc0e-4a75-ae1b-031236f1f62c
vmgenid: 3abbf1e4-1719-4365-be3e-a7020543a771
meta: creation-qemu=7.2.22,ctime=1799552629
snaptime: 1799552629
' AS BLOB));
INSERT INTO tree VALUES('priv/authkey.key', 1, CAST('-----BEGIN PRIVATE KEY-----
MIIEvwIBADANBgkqhkiG9w0BAQEFAASCBKkwggSlAgEAAoIBAQCmnsd+Eo9Nlt/g
pwvUik50cUFlh4aHD6POr16vS2OQCT1srxnyIvkeoVDV8jz8aLVuoM+2pjbFPqVL
ZPlEvLE8SEq/fC0TC4VwMMcdJgwhqA5yZzAHOlFVhpcbrQYonjNNOpx5wDa8CUnY
SWx3FNKTv2q1tClFlNKSlTNHWlpm4asFYHxDrpfT3QO3zS+ZixTFwSlz0iQGM1sN
D75xVaT+qgvsVV8NLi0gacks1/2SXp83J+ei7cjJVh0Nqng5Uz9AV/B7wuLVhlnr
I/q5RIMK9b4vXQtPB84wa+PWa/7+D3oUe4fDsNQjxj5ioqVzE0jFFrDSjNbzhu2K
lTvnW7zFAgMBAAECggEAAqd83hFFnyLMJjQDCDu7zDcRp6BlEDm7jktU4s38pArB
o72WWDkeZtKDCyV0u0Cfw0dkh7BWJwY8c9sD7Yhj+mXcavh7b1Y7pfHg+iHlB5Q5
xrDGHxdavFYMijBTbMo4Xv6UB4x8UrqDJqLky3DVee0Osh5Qmf8o65Tc4EIcNo9T
ItsCgCUEhTxKjaGhJjE333BJtAdBdI6M884B2HIWzfwp/5VdlsjmstKts14rsdK9
3l9SiG44umr/G4IJUnlyhIvxDPzA4qrQLMH7BZDOmfLLDZp5MC/shVWMoNOIgMmP
soINn6hflrAhzRjNSeHGd8TDCr3T3hvGR3GYdy7vgQKBgQDh3jbP6cPRAADaKIzc
iNMfajwq2+UJ/yzZZ/57NMGhqBQN613cWMLAOgSoimE6X7GZsear2eAl2mFPHGIn
W/sCV33HJRYz6wl+4QGb7D2pc0hR3AP4bxmU61NmmbX90WOGJvXXcO6XMper/GPc
li0Wg4A/TUe0l8hkVOpJWw+9aQKBgQC82SZl8Bqsxe3ei0h4YYxLgra8zKgUMDgo
ypg23XPUPVY90grXBTgOzoRi1IS5ZBn4fxPkjQltz6MFPIbi4oz1zMkYb7vq47Ia
5kueqr0+7Ks3Q0e3AQGqvTtRf15iMwgIgi5ciDckprTT0ITSA2GyXjiS/bNUZaP1
S0bseNOs/QKBgQCpLKaDXgUkAsugm2S+PeFcE1cThvZrYWx3PlQ2dhJeAaVbs6Hu
y7C7B/m7P0KJ1WkRxFUQ/LTNxV7DQXAnKNa+L0fvJFEX/AB1vxRUdELPK6DMZ221
44kWqJgkLhdJEE9qCL50aoraRrOhxv4JF5aX2VDymPCPTGx08cE1xnXomQKBgQCI
ed34GVcNuVS4Wawb41NCVsq9EqH9RQOw5witzcihf1pN/vd6gPkMKk8eJTttx1vF
bADyUMKZq07CwAUy/kqkcER79nO1wqu6KOhJWFa/nMX3gBXZuU59F5hAw21wRjTu
ATaEBKTlRdy0nqL+Kxd1kgYMpG/u9C1TXf15c7B1+QKBgQChUOgFPFAC3vY2WGAJ
ybZfai9GpjA1iIDYHzY8j3J1drE9XF1YUwaAtNDyI4MeYbQDQ3RHC3M0CpCUn4Vv
vejGZo28RBxkoozrYChlTijbESEvXKQSarxGkVQjTmfrjOlrGpkdi+4PdI6bpgvK
qRIOBrw2nhElq0b8QDZ9lZV+4w==
-----END PRIVATE KEY-----
' AS BLOB));
INSERT INTO tree VALUES('priv/csrf.key', 1, x'21a446edf98da279586dd700a35b913cafdc8bd8d0160c08043a25d8505f4db9');
INSERT INTO tree VALUES('priv/shadow.cfg', 79, CAST('admin:$argon2id$v=19$m=19456,t=2,p=1$OTPhkDM0aFlqORwF5DlJeg$qXenCOUU1Eb8RM1HyqRXp3v2rDfEoqjOKxUygWQ7Xoo:
ann:$argon2id$v=19$m=19456,t=2,p=1$zb/cnnId0xdewEAZyI8Tbw$khwvr8lpur8EDPNoHDf5kySIhzoM7Xx2d1zYzDHX5Xc:
' AS BLOB));
INSERT INTO tree VALUES('priv/sites/far', 78, CAST('admin@pve!test=f9515954-1d21-4b85-a51c-55076acc4e98
' AS BLOB));
INSERT INTO tree VALUES('priv/storage/vault.pw', 83, CAST('67120d5b-2bdd-46e9-8df4-6b107cd6bb59' AS BLOB));
INSERT INTO tree VALUES('priv/token.cfg', 81, CAST('admin@pve!test sha256:c0f6e24fdc2f8c219bcfa3114cd480a4:f5dd06ed45f90c46a39d3072b5f798a430384fa85a48e7ed2d9844606c92a266
ann@pve!ci sha256:0761d7abbbb8f1476169c0e8517499ab:0d20732cb1ff1cfac6846cb272e839a52bdbe1858828e8b825ef797c0f5e7498
store-vault@pve!vault sha256:a703dadb9fb25e81666b112184ae3521:17709fd2c660e6c65f1e2dc8259caef4917a3dcdfcea6a1d24e187374ee66ff2
' AS BLOB));
INSERT INTO tree VALUES('recovery.cfg', 88, CAST('plan: shop
	site far
	storage vault
	pool shop
	id-offset 1000
' AS BLOB));
INSERT INTO tree VALUES('sdn/.version', 36, CAST('1
' AS BLOB));
INSERT INTO tree VALUES('sdn/running/subnets.cfg', 36, CAST('subnet: red-10.20.0.0-24
	gateway 10.20.0.1
	vnet red1

subnet: blue-10.30.0.0-24
	gateway 10.30.0.1
	vnet blue1
' AS BLOB));
INSERT INTO tree VALUES('sdn/running/vnets.cfg', 36, CAST('vnet: red1
	zone red

vnet: blue1
	zone blue
' AS BLOB));
INSERT INTO tree VALUES('sdn/running/zones.cfg', 36, CAST('simple: red

simple: blue
' AS BLOB));
INSERT INTO tree VALUES('sdn/subnets.cfg', 35, CAST('subnet: red-10.20.0.0-24
	gateway 10.20.0.1
	vnet red1

subnet: blue-10.30.0.0-24
	gateway 10.30.0.1
	vnet blue1
' AS BLOB));
INSERT INTO tree VALUES('sdn/vnets.cfg', 34, CAST('vnet: red1
	zone red

vnet: blue1
	zone blue
' AS BLOB));
INSERT INTO tree VALUES('sdn/zones.cfg', 33, CAST('simple: red

simple: blue
' AS BLOB));
INSERT INTO tree VALUES('sites.cfg', 78, CAST('atoll: far
	addresses 127.0.0.1
	fingerprints F8:50:FD:40:FA:BF:3E:03:83:D1:5D:AD:11:D2:4D:C1:CE:06:75:BD:AC:59:24:A1:D6:96:36:48:8C:F6:CC:D5
' AS BLOB));
INSERT INTO tree VALUES('storage.cfg', 83, CAST('dir: local
	content images,rootdir,iso,vztmpl,import,backup,snippets
	format raw
	path /var/lib/atoll/local

pbs: vault
	datastore vault
	fingerprint 90:2d:a9:31:a0:ea:e3:18:8a:3a:95:2f:1e:94:c2:0a:a4:77:a3:89:d1:dd:91:20:40:7e:cc:59:ed:eb:79:4e
	namespace stored
	nodes stored
	port 8007
	server 127.0.0.1
	username store-vault@pve!vault
' AS BLOB));
INSERT INTO tree VALUES('user.cfg', 81, CAST('user:admin@pve:1:0::::::178155659328787:
user:ann@pve:1:0:::ann@example.org:::2227440158283:
user:root@pam:1:0::::::
user:store-vault@pve:1:0::::Account of the storages that use a backup store.::57390975131346:
token:admin@pve!test:0:0::25223519777923:
token:ann@pve!ci:0:0::2996202507270:
token:store-vault@pve!vault:0:0::278198785815354:
group:staff:ann@pve::
pool:shop:a tenant:100::
acl:1:/:admin@pve:Administrator:
acl:1:/datastore/vault:store-vault@pve:PVEDatastoreAdmin:
acl:1:/pool/shop:ann@pve:PVEVMUser:
' AS BLOB));
