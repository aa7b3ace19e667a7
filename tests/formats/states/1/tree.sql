CREATE TABLE tree(path TEXT PRIMARY KEY, number INTEGER, bytes BLOB);
CREATE TABLE done(number INTEGER PRIMARY KEY, at INTEGER, id BLOB);
CREATE TABLE revision(one INTEGER PRIMARY KEY, epoch INTEGER, number INTEGER);
INSERT INTO revision VALUES(1, 1, 1);
INSERT INTO tree VALUES('.state/ha/lrm/stored', 28, x'08d2d1d591ab8cf2de6b1213776169745f666f725f6167656e745f6c6f636b1a077265737461727428ec838cda06');
INSERT INTO tree VALUES('.state/ha/node/stored', 3, x'0a066f6e6c696e6518e6838cda06');
INSERT INTO tree VALUES('.state/key/stored', 1, x'0a2055ece762c62fda6bd8a25b4437b7e4c66c50c7dfff009e4255cc0cb24289a878');
INSERT INTO tree VALUES('authkey.pub', 1, CAST('-----BEGIN PUBLIC KEY-----
MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEAsqm+RaXH4LO+E25BHRpq
2fACebNoYO5kxoWYVkLNsPZUroch1fTx8EE2zGB3lJmbMjRXlrF/ooOsUGz6Vv5E
2vRjFVghanbaKOK/pOkbbhGN9KE3QjpWntqI1sASWVcRsJV27+MrvtSDNHpmmw8U
mw8G2utX6oOmeTAnd+ddY1xi/F9gv660NVPkx0k+1++AzooWJwxl7F4BThhD6KKv
z7fK0yn5HrnftrSucf5m8WIKNhpJINhJacfFUAmzfEsWVii77ugJh2jP+/TJyWJn
2AU/v70wIYJG3Vttj1cMCXUDAIn5B94n//2B5YFAL3kzxffPSfzqGzYaqsWW73G0
fwIDAQAB
-----END PUBLIC KEY-----
' AS BLOB));
INSERT INTO tree VALUES('nodes/stored/lxc/101.conf', 24, CAST('arch: amd64
hostname: ct101
memory: 64
net0: name=eth0,bridge=vmbr0,hwaddr=BC:24:11:6A:40:F7,ip=dhcp,type=veth
ostype: unmanaged
rootfs: local:101/subvol-101-disk-0.subvol
swap: 0
unprivileged: 1
' AS BLOB));
INSERT INTO tree VALUES('nodes/stored/qemu-server/100.conf', 21, CAST('#notes%3A two
#lines
boot: order=scsi0;net0
memory: 64
name: vm100
net0: virtio=BC:24:11:AE:11:84,bridge=vmbr0
scsi0: local:100/vm-100-disk-0.qcow2,size=1G
smbios1: uuid=7f078534-91b5-45e8-86ca-3af6b098afbb
vmgenid: 55161073-ba82-47f5-9e04-fc8611e6d3ba
meta: creation-qemu=7.2.22,ctime=1799553515
' AS BLOB));
INSERT INTO tree VALUES('priv/authkey.key', 1, CAST('-----BEGIN PRIVATE KEY-----
MIIEvgIBADANBgkqhkiG9w0BAQEFAASCBKgwggSkAgEAAoIBAQCyqb5Fpcfgs74T
bkEdGmrZ8AJ5s2hg7mTGhZhWQs2w9lSuhyHV9PHwQTbMYHeUmZsyNFeWsX+ig6xQ
bPpW/kTa9GMVWCFqdtoo4r+k6RtuEY30oTdCOlae2ojWwBJZVxGwlXbv4yu+1IM0
emabDxSbDwba61fqg6Z5MCd3511jXGL8X2C/rrQ1U+THST7X74DOihYnDGXsXgFO
GEPooq/Pt8rTKfkeud+2tK5x/mbxYgo2Gkkg2Elpx8VQCbN8SxZWKLvu6AmHaM/7
9MnJYmfYBT+/vTAhgkbdW22PVwwJdQMAifkH3if//YHlgUAveTPF989J/OobNhqq
xZbvcbR/AgMBAAECggEAQpPqqb2bfGq+vDLr5NKBWvGLmpp2nRh5SVljaVG/oOBK
sjb9LuP2fJdwujyAk0migdTrhuZiL8dtoRLbPyvFsOo9Oij7WtcreOz2iZesdxnn
km+5Td67hLrfH1e3/r7pgqpQBhjbpmM++YFbVxEJlrbE0TO+MVAZ6zM8ofv/2xRj
8NC1YuvbNWqjaUVOmwlasOZMnT43utFHkvSpkZx5G1PIldzIzK8anLySNyjFLTFy
cTFToPggMrXxatd1FznUxFKxvUdFg5ttg2Hwwgp6iovNG0YlpsmBmzmmH/SIA04l
6gomGr76vb6zb54CRCKxJHYbYYW2mH/rS9mv20Ya8QKBgQDw5MR6njXNYyeeguPc
hEeJkbLGIlewzWcxIkM4fidnCtL7RSM5j3DxvZryDyP6GJXtq2wakfSZQZDEfdce
LYdtQNlHJZz1P+7KnPoa/a29DHPKiCV52OzIJdwvedLksZPMZO0fXyWgwUrOF5C9
/ypbsAS2h82lj36CL/vp0ZkbVQKBgQC93fIBU2sK6KtwDP/v6zXblSJO9DgKipC7
XywbAsTMyTQELg56MW1KLW/er+4bhnEAsaKfKA9jJRxQVPy5whTbWuB9RvyvEshP
+dSL6SCQ/3PGhylYGax9OHrOCCejBApKldNmHPrNmEk8zjJm3sQmMCnQ9VO5YTy+
neoR3OXYgwKBgQC0Am9kJYeU5Cx+AddeOKbwgSSzdIRMxSEAkVbkBzlQgcEpLP/m
im7e5k275l5/DBI1WSzeKgU65MjWXCb9EQ6rMJNs3AmPJug9FdK7iqdipsR8KwK+
K8C8y7Xe8E0MwjnsudqL3+DRYL+Sg/+QSvYPL9hFwfOFbVYe2NaJYivkRQKBgQCp
ZiRNWofeq8iJqI+RF2JuD5kUqIB3pzmKc1d+ofHEZJ+sOwtfqknALNnq7TycAk9A
NzzIk41m/+1LHwh9E9RYAbTZEUTRTwi5kkU4rz8HH2PEdUNF/2IONx4aRNxYbXph
IVwDd0ett3lgbvg5H/gRulcUwE160G7KA0qbtWK80QKBgAxcL5hDV4Ht7tdyI94U
H6v/fQ2jx/d9buXEVQ7sUrxGt9ftNqCZn+f/xuQ9Zv198Vbtqxc8W6ASxQZnHeVQ
+WSd2xC0P5ufnOsguQD2cJ9dS1XC7AlqZOt7FRnTyk/T5q06SndSN0M14IaS1bKX
vNwFv+CUJQm3jO9nh9xRV7OI
-----END PRIVATE KEY-----
' AS BLOB));
INSERT INTO tree VALUES('priv/csrf.key', 1, x'3a241e5c15da3c3027f9aa922654c8e4f6a9c9808f0b261e2d54398f7197117d');
INSERT INTO tree VALUES('priv/shadow.cfg', 16, CAST('admin:$argon2id$v=19$m=19456,t=2,p=1$vFROYZWjXrMYpM6Uiknhzw$6q69UyBYz10E5M/ciUkpopIgtfITeIr2Cji/bC4EA/w:
ann:$argon2id$v=19$m=19456,t=2,p=1$0Fo5gJxrghZPpNiu5Skr6w$2zJHy2ajYpxiBXh3PeVNfBXAUSdCuJ/9yPd3MTNkpn0:
' AS BLOB));
INSERT INTO tree VALUES('priv/token.cfg', 25, CAST('admin@pve!test sha256:4ddb06187f81afa7efe97d2db0cc897f:63d9a0d57f20999369c5985e330407514a80da324985d40c2741f19ba9ece4a1
ann@pve!ci sha256:8bd45f9e4e11be675515efff25666eb0:31661df253fad8956287cb0cd17ba0ca2a8c62ac8258fd6be895f1bf87b42a84
' AS BLOB));
INSERT INTO tree VALUES('storage.cfg', 8, CAST('dir: local
	content images,rootdir,iso,vztmpl,import,snippets
	path /var/lib/atoll/local
' AS BLOB));
INSERT INTO tree VALUES('user.cfg', 25, CAST('user:admin@pve:1:0::::::
user:ann@pve:1:0:::ann@example.org:::
user:root@pam:1:0::::::
token:admin@pve!test:0:0::
token:ann@pve!ci:0:0::
pool:shop:a tenant:100::
acl:1:/:admin@pve:Administrator:
acl:1:/pool/shop:ann@pve:PVEVMUser:
' AS BLOB));
