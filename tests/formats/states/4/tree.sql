CREATE TABLE tree(path TEXT PRIMARY KEY, number INTEGER, bytes BLOB);
CREATE TABLE done(number INTEGER PRIMARY KEY, at INTEGER, id BLOB);
CREATE TABLE revision(one INTEGER PRIMARY KEY, epoch INTEGER, number INTEGER);
INSERT INTO revision VALUES(1, 1, 83);
INSERT INTO tree VALUES('.state/backup/jobs/nightly', 29, x'0a0a323230302d30312d303110a7828cda061a0673746f7265642000');
INSERT INTO tree VALUES('.state/fleet/office/head', 71, x'0800100018002003');
INSERT INTO tree VALUES('.state/fleet/office/member-0001', 74, x'0801121439666639353537643234376238643233303030311a086f66666963652d3120012801300338ad828cda064000480050675a0673746f7265646001688407720673746f7265647800800100880100a00101a80100b001ac828cda06ba014b555049443a73746f7265643a32393239394531343a43434630324438393a36423433303132423a666c6565746d656d6265723a6f66666963652d313a61646d696e4070766521746573743ac00100d00100f20107616e6e40707665f80101800201880200900200');
INSERT INTO tree VALUES('.state/fleet/office/seat-13', 72, CAST('9ff9557d247b8d230001' AS BLOB));
INSERT INTO tree VALUES('.state/fleet/web/head', 57, x'0800100018002003');
INSERT INTO tree VALUES('.state/fleet/web/member-0001', 57, x'0801121436343438313131363338643531623363303030311a057765622d3120012801300338aa828cda064000480050665a0673746f7265646001688407720673746f7265647800800100880100a00101a80100b001aa828cda06ba0148555049443a73746f7265643a38303039393843303a36353236393637413a36423433303132393a666c6565746d656d6265723a7765622d313a61646d696e4070766521746573743ac00100d00100f80100800200880200900200');
INSERT INTO tree VALUES('.state/ha/lrm/stored', 92, x'08e28e80c799eacde20d1213776169745f666f725f6167656e745f6c6f636b1a077265737461727428bc828cda06');
INSERT INTO tree VALUES('.state/ha/node/stored', 4, x'0a066f6e6c696e6518a0828cda06');
INSERT INTO tree VALUES('.state/key/stored', 1, x'0a20ff1a61cdc97ebaf1c8024ab1eac9aa3dfe36fc56f85cb48bf534873baf1e075e');
INSERT INTO tree VALUES('.state/recovery/shop/run-0', 90, x'0a7008001205636865636b1a026f6b28b6828cda0630bb828cda063a0e61646d696e4070766521746573744245555049443a73746f7265643a34304244333242463a30344233373146363a36423433303133353a706c616e636865636b3a73686f703a61646d696e4070766521746573743a120473686f701a0366617220a0db053a51086410cc081a05766d313030220471656d75320673746f7265643a05746865726542026f6b5a287661756c743a6261636b75702f766d2f3130302f323032372d30312d31305430333a35353a32395a6005');
INSERT INTO tree VALUES('.state/recovery/shop/state', 91, x'0a83010864120471656d751a05766d313030220473686f7030808080203a617b226e657430223a2276697274696f3d42433a32343a31313a31373a42373a32372c6272696467653d766d627230222c227363736930223a226c6f63616c3a3130305c2f766d2d3130302d6469736b2d302e71636f77322c73697a653d3147227d48005000580012110a0a7065726d697373696f6e120331303012590a04706f6f6c120473686f70221e706f6f6c69643d73686f7026636f6d6d656e743d6125323074656e616e74222b75736572733d616e6e25343070766526726f6c65733d505645564d557365722670726f7061676174653d3112eb010a04726f6c651209505645564d5573657222d701726f6c6569643d505645564d557365722670726976733d564d2e4175646974253243564d2e4261636b7570253243564d2e436f6e6669672e4344524f4d253243564d2e436f6e6669672e436c6f7564696e6974253243564d2e436f6e736f6c65253243564d2e47756573744167656e742e4175646974253243564d2e47756573744167656e742e46696c6552656164253243564d2e47756573744167656e742e46696c6553797374656d4d676d74253243564d2e47756573744167656e742e46696c655772697465253243564d2e506f7765724d676d7430b6828cda06');
INSERT INTO tree VALUES('authkey.pub', 1, CAST('-----BEGIN PUBLIC KEY-----
MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEAoHxdsJSa3wAa2NQIG4Sh
Gv4t9lrlrYS3OejnIvPy9h/hWREVjRrIgSOF4LGMyJpRlrLUrgEhDOmVgGxihlKf
zbliMslVfNi+Wzu9+oJr6ZdOovg4+FIPye1ZVs784+Xv9VGPTceND/p1D+3ztU4b
5yoOiJDbfufZ0OnI4E7ghxXrHiy9A6qfV+10oBL2WUpnbr+QhyWNtFrnfIfQHpAI
RZlb3LI61C1oZMbtJJuDrifR0Gzonz8cZxH5pSlFooWqZNZOnpY6YmT6YpSGXDuK
WxWR+APR94GdP4W8V2Fr6BV1egMoMqx0j8zzLJYcKGW4Ju724CTXdGUqPlNuQ7H7
PQIDAQAB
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
IN ACCEPT -p tcp -dport 22 # [id=r4a0702c]
' AS BLOB));
INSERT INTO tree VALUES('fleets.cfg', 58, CAST('plain: web
	count 1
	template 900
	version 1
	owner admin@pve!test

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
net0: name=eth0,bridge=vmbr0,hwaddr=BC:24:11:DC:35:70,ip=dhcp,type=veth
ostype: unmanaged
rootfs: local:101/subvol-101-disk-0.subvol
swap: 0
unprivileged: 1
parent: first

[first]
arch: amd64
hostname: ct101
memory: 64
net0: name=eth0,bridge=vmbr0,hwaddr=BC:24:11:DC:35:70,ip=dhcp,type=veth
ostype: unmanaged
rootfs: local:101/subvol-101-disk-0.subvol
swap: 0
unprivileged: 1
snaptime: 1799553318
' AS BLOB));
INSERT INTO tree VALUES('nodes/stored/lxc/102.conf', 53, CAST('#Keep this line, or fleet web no longer manages guest 102%3A 6448111638d51b3c0001
arch: amd64
hostname: web-1
memory: 64
net0: name=eth0,bridge=vmbr0,hwaddr=BC:24:11:D1:E5:13,ip=dhcp,type=veth
onboot: 1
ostype: unmanaged
rootfs: local:102/subvol-102-disk-0.subvol
swap: 0
unprivileged: 1
' AS BLOB));
INSERT INTO tree VALUES('nodes/stored/lxc/103.conf', 66, CAST('#Keep this line, or fleet office no longer manages guest 103%3A 9ff9557d247b8d230001
arch: amd64
hostname: office-1
memory: 64
net0: name=eth0,bridge=vmbr0,hwaddr=BC:24:11:45:6C:8C,ip=dhcp,type=veth
ostype: unmanaged
rootfs: local:103/subvol-103-disk-0.subvol
swap: 0
unprivileged: 1
' AS BLOB));
INSERT INTO tree VALUES('nodes/stored/lxc/900.conf', 44, CAST('arch: amd64
hostname: ct900
memory: 64
net0: name=eth0,bridge=vmbr0,hwaddr=BC:24:11:EB:45:C9,ip=dhcp,type=veth
ostype: unmanaged
rootfs: local:900/base-900-disk-0.subvol
swap: 0
template: 1
unprivileged: 1
' AS BLOB));
INSERT INTO tree VALUES('nodes/stored/qemu-server/100.conf', 84, CAST('#notes%3A two
#lines
boot: order=scsi0;net0
hardware-version: 2
memory: 64
name: vm100
net0: virtio=BC:24:11:17:B7:27,bridge=vmbr0
pci-layout: fixed
scsi0: local:100/vm-100-disk-0.qcow2,size=1G
smbios1: uuid=1c085220-c0b5-42ae-b91b-a67d942bc500
vmgenid: 513cb557-e7dd-404a-99db-78cea0c700b5
meta: creation-qemu=7.2.22,ctime=1799553317
parent: first

[first]
boot: order=scsi0;net0
hardware-version: 2
memory: 64
name: vm100
net0: virtio=BC:24:11:17:B7:27,bridge=vmbr0
pci-layout: fixed
scsi0: local:100/vm-100-disk-0.qcow2,size=1G
smbios1: uuid=1c085220-c0b5-42ae-b91b-a67d942bc500
vmgenid: 513cb557-e7dd-404a-99db-78cea0c700b5
meta: creation-qemu=7.2.22,ctime=1799553317
snaptime: 1799553318
' AS BLOB));
INSERT INTO tree VALUES('priv/authkey.key', 1, CAST('-----BEGIN PRIVATE KEY-----
MIIEvAIBADANBgkqhkiG9w0BAQEFAASCBKYwggSiAgEAAoIBAQCgfF2wlJrfABrY
1AgbhKEa/i32WuWthLc56Oci8/L2H+FZERWNGsiBI4XgsYzImlGWstSuASEM6ZWA
bGKGUp/NuWIyyVV82L5bO736gmvpl06i+Dj4Ug/J7VlWzvzj5e/1UY9Nx40P+nUP
7fO1ThvnKg6IkNt+59nQ6cjgTuCHFeseLL0Dqp9X7XSgEvZZSmduv5CHJY20Wud8
h9AekAhFmVvcsjrULWhkxu0km4OuJ9HQbOifPxxnEfmlKUWihapk1k6eljpiZPpi
lIZcO4pbFZH4A9H3gZ0/hbxXYWvoFXV6AygyrHSPzPMslhwoZbgm7vbgJNd0ZSo+
U25Dsfs9AgMBAAECggEAJMabCZ3kJ3n0rP9ZpESuTms0ySFnRG4HNsQCQ2Y3pOMF
Vs2tbJpYnA8x3J2TL1z9mVT9m6oykqzsT3OG2FUSvaffstekOWnJpUp5bHB6nhrI
MFxFYdIcQB+du2DPXsIQTN0Vw7MYxjKUpMPYdxGhH0Xp8q2PPvOOXGtWVuB8Xzfv
mQpUhYOE0RhWxcMgsG/uUWAZYDm7faVUFSEmLOpEId0yIM3ltYSiWBlK7fGiT8pQ
VH45ur6I36naxn9lu3/9/cE3USnKvKQN5mVpVCa6CHaDx89OBWILnF5J9kPsHrzz
JU8G0tdEf0dd7n/vzTrjtu2LOc01jTpfFvK+N6w0QQKBgQDU2U/QmGyED0YotsNY
X0z38gdeLD3GZ6PDHUo/bX1gAfOo3gxmRpV93ip2827ATodRu19sk5NizViXn6I2
F7RxuFbxqwKIP7K3gyLsk4qTxfP30yXDE92Rh9aTotNZ+Pf2wj/qzpk9qf0txEND
wMcp5FRwKMR09D3+tUURWnzX1QKBgQDBBXPKOhSlAbi4UtQpJjKBKKyx2vAIoaAr
HVGflse0S/Fz47+YbI1Q0x7qddPPywHme2w5PfPe/xpEHdUg4UfE9+xoDyOIkcpA
yRdCr22Gd2SxHeThKNjn+0qL8FrkCM17aA031gtibKZCkCVTqb8zPIw9J/E4bFAB
4tMFsgnxyQKBgGiKAwV0l3eU+ORuPytcQzVUDgJWwFB9/pSKAjl80SMiUkYSKQzi
hfG3+CtMDI0vBI9D8+4j3TOdn3F42favVdS0sR8o2qmIf4JaSgDfxiQmCVkiv108
mIotqVoBksSR31e2uCXfKqx6nPqpdlAEks0kc8RSgYrfmsNKzI1lYAOxAoGARWd9
fBCoTbCxx+1YhjdK37BNcGJF/wSGwBn5uIWR512LQ114DgmyQoa3Thzx/XyEgWiN
wINrRhq6ShXkBb+be9Kducj/wOKTM/pal8rWegxCM4GJRADZBYkRBAJ33BjiMeZ3
IkWfsFNa8QI9ubiGnJi/4FmVXfFsT1FNCXY8JykCgYB+E9irW+KLqhXTBffdQiVW
lbi05bAhPAGISWa5DQ7BKvcnLws+YfV+btHaRy/0HGeKJ1tx57EkD2jVZh9DisI/
Pym3xDmtINKGtPV+9HO9ULbHI6HlXYSOi0bmDM5gGcHh0DticmUE/DipUfg3W+ZV
Vsqiy8z6RU08QgDdK/tO4A==
-----END PRIVATE KEY-----
' AS BLOB));
INSERT INTO tree VALUES('priv/csrf.key', 1, x'0e54f2a14c349a3ed36f55e226c5e2eb0ba6a4ca66d1ed4a2e390fda88d53fc5');
INSERT INTO tree VALUES('priv/shadow.cfg', 76, CAST('admin:$argon2id$v=19$m=19456,t=2,p=1$Pl/yQS3gE+u4wrx9zKt2yw$nLl9ZnDqsYq0d5tp/duFEmyWfe9NVYjhN2kcT/8vrSo:
ann:$argon2id$v=19$m=19456,t=2,p=1$i24CaLmoLcOud7RGvFGZFQ$7fNhKHnTWgTD40WIRhRA6xvAHwMTxjlaEfeyIYEIREs:
' AS BLOB));
INSERT INTO tree VALUES('priv/sites/far', 75, CAST('admin@pve!test=3b20a5e4-5aef-4f8d-9bc9-b502bd52ab15
' AS BLOB));
INSERT INTO tree VALUES('priv/storage/vault.pw', 79, CAST('23741fa1-3ded-4d75-a2ed-a16af1f85893' AS BLOB));
INSERT INTO tree VALUES('priv/token.cfg', 78, CAST('admin@pve!test sha256:ba6d3cf619abf2acf5abe08400c409e4:e52119b37f6e6025d64b6b9e4bedcf425c53fa6b8ac0eb7e7a35d9edc4564618
ann@pve!ci sha256:f7a0804b2c48d02e478a6a6db11bfb14:e63c7788a36d4d167259c60b75e28232f83228f70baf1b10a536b73dea032a79
store-vault@pve!vault sha256:341157014a5d7e2e2e9e71fafb10c403:75ba34fcfd2a4864aad1227148521cc044441f3cf64dc3f13b2423a16d92c889
' AS BLOB));
INSERT INTO tree VALUES('recovery.cfg', 86, CAST('plan: shop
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
INSERT INTO tree VALUES('sites.cfg', 75, CAST('atoll: far
	addresses 127.0.0.1
	fingerprints A6:50:DF:74:97:C0:88:DB:81:A6:5B:CF:44:E9:A9:C7:67:DB:46:23:97:C6:BF:A0:90:0D:4A:55:5A:6C:0A:DE
' AS BLOB));
INSERT INTO tree VALUES('storage.cfg', 79, CAST('dir: local
	content images,rootdir,iso,vztmpl,import,backup,snippets
	format raw
	path /var/lib/atoll/local

pbs: vault
	datastore vault
	fingerprint 93:77:0e:68:f5:2f:c2:1b:97:fc:42:81:9d:27:4a:12:c3:ae:43:1c:2a:49:cb:72:60:34:29:de:a3:75:31:e8
	namespace stored
	nodes stored
	port 8007
	server 127.0.0.1
	username store-vault@pve!vault
' AS BLOB));
INSERT INTO tree VALUES('user.cfg', 78, CAST('user:admin@pve:1:0::::::269633855768869:
user:ann@pve:1:0:::ann@example.org:::48977828108763:
user:root@pam:1:0::::::
user:store-vault@pve:1:0::::Account of the storages that use a backup store.::51049194739943:
token:admin@pve!test:0:0::251894277557747:
token:ann@pve!ci:0:0::149156582244841:
token:store-vault@pve!vault:0:0::175329691332125:
group:staff:ann@pve::
pool:shop:a tenant:100::
acl:1:/:admin@pve:Administrator:
acl:1:/datastore/vault:store-vault@pve:PVEDatastoreAdmin:
acl:1:/pool/shop:ann@pve:PVEVMUser:
acl:1:/vms/103:ann@pve:PVEDesktopUser:
' AS BLOB));
