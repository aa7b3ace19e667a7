CREATE TABLE tree(path TEXT PRIMARY KEY, number INTEGER, bytes BLOB);
CREATE TABLE done(number INTEGER PRIMARY KEY, at INTEGER, id BLOB);
CREATE TABLE revision(one INTEGER PRIMARY KEY, epoch INTEGER, number INTEGER);
INSERT INTO revision VALUES(1, 1, 22);
INSERT INTO tree VALUES('.state/backup/jobs/nightly', 29, x'0a0a323230302d30312d303110cf848cda061a0673746f7265642000');
INSERT INTO tree VALUES('.state/ha/lrm/stored', 41, x'08b6e0e4949cbc84d8b4011213776169745f666f725f6167656e745f6c6f636b1a077265737461727428d0848cda06');
INSERT INTO tree VALUES('.state/ha/node/stored', 4, x'0a066f6e6c696e6518cb848cda06');
INSERT INTO tree VALUES('.state/key/stored', 1, x'0a202375aa2c9d4276a805509fc6055519000fa70e25c984fb2aebaa79eeee00deaa');
INSERT INTO tree VALUES('authkey.pub', 1, CAST('-----BEGIN PUBLIC KEY-----
MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEAyx5FbgaFyYWH0loYJHlo
WOaO/WGsCGQ5rk9lhqLN0dHS9FdeuHSv7a+qd3Xy2eG4SdTd8fgI7lt4fqLeCXMV
uftCFeZWXADXV1iRJMI5qctJZDIl7J9RYj0TGkW08UQmaOj8vuzJXmUqaWo8wgVr
OozqCmgdyTGeoG39BqDDviominuPe41OqeUgRhzZBZyptZrDvHCVOyp8GYu8HwWb
nn3yh7szoujcs4cHjMl5TC/XGtwMdrI54c/2Y/s0k9H6uMpx9h/IyQeHLX03C4Me
49hz+O0tWZzkBTPW0jOp3B9dnOGHcRKtEOv5QuKq8n3viL9TTvhZs1GvJq7bGiNZ
5QIDAQAB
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
IN ACCEPT -p tcp -dport 22 # [id=r34b55cb]
' AS BLOB));
INSERT INTO tree VALUES('jobs.cfg', 28, CAST('vzdump: nightly
	schedule 2200-01-01
	all 1
	storage local
' AS BLOB));
INSERT INTO tree VALUES('nodes/stored/lxc/101.conf', 27, CAST('arch: amd64
hostname: ct101
memory: 64
net0: name=eth0,bridge=vmbr0,hwaddr=BC:24:11:20:57:CE,ip=dhcp,type=veth
ostype: unmanaged
rootfs: local:101/subvol-101-disk-0.subvol
swap: 0
unprivileged: 1
parent: first

[first]
arch: amd64
hostname: ct101
memory: 64
net0: name=eth0,bridge=vmbr0,hwaddr=BC:24:11:20:57:CE,ip=dhcp,type=veth
ostype: unmanaged
rootfs: local:101/subvol-101-disk-0.subvol
swap: 0
unprivileged: 1
snaptime: 1799553615
' AS BLOB));
INSERT INTO tree VALUES('nodes/stored/qemu-server/100.conf', 24, CAST('#notes%3A two
#lines
boot: order=scsi0;net0
memory: 64
name: vm100
net0: virtio=BC:24:11:D0:A4:76,bridge=vmbr0
pci-layout: fixed
scsi0: local:100/vm-100-disk-0.qcow2,size=1G
smbios1: uuid=3e3c7c9b-4de5-4195-a1dc-32e2ed05fdcb
vmgenid: b8b78763-4122-4a76-a2a6-10f03def67f6
meta: creation-qemu=7.2.22,ctime=1799553614
parent: first

[first]
boot: order=scsi0;net0
memory: 64
name: vm100
net0: virtio=BC:24:11:D0:A4:76,bridge=vmbr0
pci-layout: fixed
scsi0: local:100/vm-100-disk-0.qcow2,size=1G
smbios1: uuid=3e3c7c9b-4de5-4195-a1dc-32e2ed05fdcb
vmgenid: b8b78763-4122-4a76-a2a6-10f03def67f6
meta: creation-qemu=7.2.22,ctime=1799553614
snaptime: 1799553615
' AS BLOB));
INSERT INTO tree VALUES('priv/authkey.key', 1, CAST('-----BEGIN PRIVATE KEY-----
MIIEvgIBADANBgkqhkiG9w0BAQEFAASCBKgwggSkAgEAAoIBAQDLHkVuBoXJhYfS
WhgkeWhY5o79YawIZDmuT2WGos3R0dL0V164dK/tr6p3dfLZ4bhJ1N3x+AjuW3h+
ot4JcxW5+0IV5lZcANdXWJEkwjmpy0lkMiXsn1FiPRMaRbTxRCZo6Py+7MleZSpp
ajzCBWs6jOoKaB3JMZ6gbf0GoMO+KiaKe497jU6p5SBGHNkFnKm1msO8cJU7KnwZ
i7wfBZueffKHuzOi6NyzhweMyXlML9ca3Ax2sjnhz/Zj+zST0fq4ynH2H8jJB4ct
fTcLgx7j2HP47S1ZnOQFM9bSM6ncH12c4YdxEq0Q6/lC4qryfe+Iv1NO+FmzUa8m
rtsaI1nlAgMBAAECggEAMrl8EEaLubBho2wBdHZnUzA8zFVMf4n8B6ZnTdCxgrEa
NA/vpTPqzXpdoViwza27dqC0zp0pKdFpDYMB3S1C4z+2mL59mZtSK8t/78SbXuZY
DTAi3W1KBzUGZLy8u7XPu8pXeBytCyhLh6jSxIdS6HvRZMjsi1abbSgalMGoMIBn
G5zZ5BVuh2rQUD7qK0yOTgprbACGuyoibjNz62AsoCczqQfNI7xetgJvd4dkYAL/
dkaarypxamwzIZDrCqgLZlXM2XAYaPcveefitLSZgyduAuDAT2+t+NWW7msXJHJA
0sx2B+B8q+xTWiYBU/labNmot5/Jl6rdnZHAMEznkQKBgQDzqqpv4pTZby+e2CKr
MMTDdLuym1aineAw+ZJiOxY4WQ0L+X9oppK6pr3eW3jNw9rIvxv89dStUUs7O+J1
whBLDz++4JNsYtLTx0oeKK6VJBRMm3rRGdFsmGWOu9fTtk8/cezPRNVyA50X8KKr
KPuKmXjjz7tcoKvPjG/Zxu6RTQKBgQDVZjIIFM0G5yVJElQ0yeQBJdbHAyX297eO
nxaTZlisDghwvRbCLcedSveT+qhJ4AOKLILg7w0rQnLsEmieOov+waZ98hDhPkln
SwY4KwUOJPQNzTngDRWkEvV3vVtpyglww1U/P9KDrYaze9HvyTeW4h6ATrOyqnuO
5nBfytUe+QKBgQCuq/Up539Ur0Ov1rhjh75FbvTugDSGti30bbPl/v1av1t+7gfL
eT1N2CHbuC7NMk0wAu+JUqB27gPEHpWkXM1ZQUEtD8getmjzr7UOEZO1DfwPPpW4
N43NDyIeQ8Hf3pzIml5r5qgr5zNB6hpyIBrRrFrg1BU3vWXsjnvP3a8/MQKBgQCo
267nOh5qQej9AyXih4aFaf2jiFg4LhfvIO9qP2gW7Ru8qcMib7suOa3iSEt1+W6T
nVkKx93xxyjMqFxkKAuy0GT/79VvhivrMjB/rXrYkGEVsrkDExd2txHJZ+q3sQj7
U3VXERdw3pRh3a5nQR9doxtjh+Mlk0Ul9C4jfopZcQKBgHr3503y5lCFxpgrBVWA
C0dNy+0IpCmjgYRe7mPPElBk5gB2CZoHJ79dc1cE8u7z3NB0AoYyH2Z4cSMkdtvJ
DK813J8aTvAi2fV1t/OzKPnQaG4nlhqxY5b5IvBFuBSCthcEJLTFT7H+RPF7TouM
H3OZ61IJaEdDm0DO9QnAuc+e
-----END PRIVATE KEY-----
' AS BLOB));
INSERT INTO tree VALUES('priv/csrf.key', 1, x'8c60cd323b443c1f9f60ddac7e49c336342825330150f79c71ef736efb60e3d4');
INSERT INTO tree VALUES('priv/shadow.cfg', 10, CAST('admin:$argon2id$v=19$m=19456,t=2,p=1$VvzYTs8Yu+oXKq4ztTQlHQ$eyyDNnQLCWfJBM8AGOlYpBOm8vltOH++PVHXXWOcEeo:
ann:$argon2id$v=19$m=19456,t=2,p=1$j0GOh6XbzgdtdjnoVIU0aA$48kczD75rlEodjbzqeT3AyplN3nnS4SLEFqbH8cIUDw:
' AS BLOB));
INSERT INTO tree VALUES('priv/token.cfg', 17, CAST('admin@pve!test sha256:fbf919a12e53c68643b7960b80daf312:1c47a60ee15e249ba73158f32c8225fc1f230beddbcc115c34aacbb0a4c178f3
ann@pve!ci sha256:ad5a709c4132145084cf7c0951b3f54e:7ef123aa8852137953d6ffab1f2d7c47c25de7691b31214e39550a4ed5223083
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
INSERT INTO tree VALUES('storage.cfg', 8, CAST('dir: local
	content images,rootdir,iso,vztmpl,import,backup,snippets
	format raw
	path /var/lib/atoll/local
' AS BLOB));
INSERT INTO tree VALUES('user.cfg', 19, CAST('user:admin@pve:1:0::::::178786832205880:
user:ann@pve:1:0:::ann@example.org:::223397527868624:
user:root@pam:1:0::::::
token:admin@pve!test:0:0::110377595265089:
token:ann@pve!ci:0:0::35817195833953:
group:staff:ann@pve::
pool:shop:a tenant:100::
acl:1:/:admin@pve:Administrator:
acl:1:/pool/shop:ann@pve:PVEVMUser:
' AS BLOB));
