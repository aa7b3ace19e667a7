CREATE TABLE tree(path TEXT PRIMARY KEY, number INTEGER, bytes BLOB);
CREATE TABLE done(number INTEGER PRIMARY KEY, at INTEGER, id BLOB);
CREATE TABLE revision(one INTEGER PRIMARY KEY, epoch INTEGER, number INTEGER);
INSERT INTO revision VALUES(1, 1, 21);
INSERT INTO tree VALUES('.state/backup/jobs/nightly', 27, x'0a0a323230302d30312d303110f7838cda061a0673746f7265642000');
INSERT INTO tree VALUES('.state/ha/beat/manager', 2, x'088988b4c9e4f7e2a65b100118f2838cda06');
INSERT INTO tree VALUES('.state/ha/lrm/stored', 4, x'08e2e7c08cee8d8896331213776169745f666f725f6167656e745f6c6f636b1a0661637469766528f2838cda06');
INSERT INTO tree VALUES('.state/ha/manager', 2, x'0a0673746f726564108988b4c9e4f7e2a65b180120f2838cda06');
INSERT INTO tree VALUES('.state/ha/node/stored', 3, x'0a066f6e6c696e6518f2838cda06');
INSERT INTO tree VALUES('.state/key/stored', 1, x'0a204ad39f5b882788c61ae22429ca3c739a5c1a67bc58ab93b0af018f1f43ca938f');
INSERT INTO tree VALUES('authkey.pub', 1, CAST('-----BEGIN PUBLIC KEY-----
MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEAjI1O16A1OLPqptYcD7kU
upp2op7RhDHmpXYl+m8uW77KS/eF/Yya/ZP9DepIl4S6vLKJmxnvhBkJUrWnrmma
Bo0gQcCpg5O1iEyESNdAj0qTdXkkNWkRnHyVSR5aRQxUwlFWj29joWjDZxeVXG97
0TV2DrH/O2m3ERzjxwoFGxoTlmX4arrgZ6slL7fiy9ireuwOeQTHez5Z3U+dZKFP
WUEcRR/h1EYTXHD9CvAlhba9T3pDVsYQQgw3eDU+Sp5GIfpAy6GlSPSrJ1vuOB6R
eucjNzWE5N/W5u7avlndOBgBzHWtYQeOE24s0ipaR2O2xPuwW9h+/ZybAGjH/W4N
EwIDAQAB
-----END PUBLIC KEY-----
' AS BLOB));
INSERT INTO tree VALUES('jobs.cfg', 26, CAST('vzdump: nightly
	schedule 2200-01-01
	all 1
	storage local
' AS BLOB));
INSERT INTO tree VALUES('nodes/stored/lxc/101.conf', 25, CAST('arch: amd64
hostname: ct101
memory: 64
net0: name=eth0,bridge=vmbr0,hwaddr=BC:24:11:05:63:B9,ip=dhcp,type=veth
ostype: unmanaged
rootfs: local:101/subvol-101-disk-0.subvol
swap: 0
unprivileged: 1
parent: first

[first]
arch: amd64
hostname: ct101
memory: 64
net0: name=eth0,bridge=vmbr0,hwaddr=BC:24:11:05:63:B9,ip=dhcp,type=veth
ostype: unmanaged
rootfs: local:101/subvol-101-disk-0.subvol
swap: 0
unprivileged: 1
snaptime: 1799553526
' AS BLOB));
INSERT INTO tree VALUES('nodes/stored/qemu-server/100.conf', 23, CAST('#notes%3A two
#lines
boot: order=scsi0;net0
memory: 64
name: vm100
net0: virtio=BC:24:11:F5:10:5A,bridge=vmbr0
scsi0: local:100/vm-100-disk-0.qcow2,size=1G
smbios1: uuid=5dfdd200-1d42-4231-a804-798f4239735b
vmgenid: 1a926e3e-292b-449c-a763-6fac84f316a2
meta: creation-qemu=7.2.22,ctime=1799553526
parent: first

[first]
boot: order=scsi0;net0
memory: 64
name: vm100
net0: virtio=BC:24:11:F5:10:5A,bridge=vmbr0
scsi0: local:100/vm-100-disk-0.qcow2,size=1G
smbios1: uuid=5dfdd200-1d42-4231-a804-798f4239735b
vmgenid: 1a926e3e-292b-449c-a763-6fac84f316a2
meta: creation-qemu=7.2.22,ctime=1799553526
snaptime: 1799553526
' AS BLOB));
INSERT INTO tree VALUES('priv/authkey.key', 1, CAST('-----BEGIN PRIVATE KEY-----
MIIEvQIBADANBgkqhkiG9w0BAQEFAASCBKcwggSjAgEAAoIBAQCMjU7XoDU4s+qm
1hwPuRS6mnaintGEMealdiX6by5bvspL94X9jJr9k/0N6kiXhLq8sombGe+EGQlS
taeuaZoGjSBBwKmDk7WITIRI10CPSpN1eSQ1aRGcfJVJHlpFDFTCUVaPb2OhaMNn
F5Vcb3vRNXYOsf87abcRHOPHCgUbGhOWZfhquuBnqyUvt+LL2Kt67A55BMd7Plnd
T51koU9ZQRxFH+HURhNccP0K8CWFtr1PekNWxhBCDDd4NT5KnkYh+kDLoaVI9Ksn
W+44HpF65yM3NYTk39bm7tq+Wd04GAHMda1hB44TbizSKlpHY7bE+7Bb2H79nJsA
aMf9bg0TAgMBAAECggEALRz4Jv7Nxmb9VNKZjDRoYmLM3HKkpk1MDmTnWMRR+XG6
Rfrrf5AfeXAEQ/CknzmjpIib4XRILDrLAsi6yyErJpoqteAsqMaC+H4y4ZxxpOyX
exfIlvokBHn6gs8iw1HrbLml0oE61eal/ZOUxegksmh5/cqFNWE/uNbwh4UAUYup
zN9xmYVikIOyDGIavSHq72mc39XMQ9ExJynw6GZSWcBz09/f5W77cpIvcbOrSfJZ
ArKvgfGGtJA3q7tyKq6DcJufRfIhll7eWy7lQ5aTaE+GSmIeIWSo3bUKk8hILiSC
SCgvkG3O3GnKvjwuo8BNKKucdRoN42HX/pNj9wjIlQKBgQDFE8ylkRPB7UcLFi0B
QC7e/GVSe9xcASxcPfYVHu0vyNJQLcUX2/N6oVru68I8ckbITvK5KXkkz2MeMpyM
xn9oIhWVgLmE3jn998vXTByKVamDS1OVIQkZ9S0vQj9RZGShx84JzjIFFltVgr0M
RIJJ2t1M0G7qxGeZ/1OWO/sKpQKBgQC2kxYPNEhCe+WdAR8p6sZ21RWLbn59gVFn
AN9Cqx/yEnuXyX7HNCUxMElrBansAFpvYc6j0T81YQPfBW9wTVd2Oz6/AD1NqiKL
Oyt82FTFaT85SzLH9QUbuzTAR3oGj7SDjWJUI6OnOmPJiijq4EOVOLoWyuDZqmu7
xUgCYQ+DVwKBgBeb3pk6/v3tWeRnHK8YrETEQbMW6XgQH+tQ9Ojk0o815JP8V68b
B1j6eXVDwvoQyo/2fTdXU47oVTxp3b0zjlHAO4u0ZwUWxiW5iK7bDFQ6HNuAq5ui
4H8+ktIlgoZSm4eR8wnTrMRVQE3HIrSUhHMqh/ZKxe7T5oFZR/8oYlONAoGAflko
CPmbkDcB3jeqg22wTwiD0mxzKRPXa7sUxqR6hSH5Wj/ddqpFmtbZ2DChOWu9Khu7
z269mYk8DplKV6OOhYnWkIPv6NF2+nfGTq2/bKa7VEEQMYUFNf3GMdLFRckpmWi8
xZGsbcxgxlbQnkr5Okl5rtBT7w6bY+TRQqQ9Ah0CgYEAtvqBmGIgFz40KQSgn9gl
yAg9QixJKkgd6zAFm+ySRSaIjrohhrVa4hKRN8Y9WITAPUrLtyDOp7jkB2TIULO7
DhqZEoZCq14f6B411Dh0dnxb8e0d2ycbukNc3iae67QeR8EZhCe4StyF+ks8k8iQ
7ywsZv9vFwOrVS2jugO2U/U=
-----END PRIVATE KEY-----
' AS BLOB));
INSERT INTO tree VALUES('priv/csrf.key', 1, x'aff4918be492b9613d6d42cd58c0c52172199f797f1e74ddc6f86e01c7c9b7f5');
INSERT INTO tree VALUES('priv/shadow.cfg', 9, CAST('admin:$argon2id$v=19$m=19456,t=2,p=1$eAHPcIAnw+7ZjNNgI2CGag$hBkbFmLw3nFr9lsyo3rt4X9+9vFnLw6epqn68L0BjpQ:
ann:$argon2id$v=19$m=19456,t=2,p=1$L5cABN0b59J1qAh1PIQ3ZQ$df5S6ajEwKkZfFGHb9yNm9mNtGdbhRu9ePytwv3a8Dk:
' AS BLOB));
INSERT INTO tree VALUES('priv/token.cfg', 16, CAST('admin@pve!test sha256:f35b21c9592da3e86628b406a553425d:a18d610d66c6e7ec08018688bd2ee31fba18e1176a6efa8358de8c9f2d50b172
ann@pve!ci sha256:ae7c1abae2e3b42829b583eea3416b09:4888b6e18fa3d918b63a9ca1a13ed3f5a2489363faff27f52ee2c3649f05df27
' AS BLOB));
INSERT INTO tree VALUES('storage.cfg', 7, CAST('dir: local
	content images,rootdir,iso,vztmpl,import,backup,snippets
	path /var/lib/atoll/local
' AS BLOB));
INSERT INTO tree VALUES('user.cfg', 18, CAST('user:admin@pve:1:0::::::222179913431994:
user:ann@pve:1:0:::ann@example.org:::273672161764677:
user:root@pam:1:0::::::
token:admin@pve!test:0:0::156421352987257:
token:ann@pve!ci:0:0::70411081312571:
group:staff:ann@pve::
pool:shop:a tenant:100::
acl:1:/:admin@pve:Administrator:
acl:1:/pool/shop:ann@pve:PVEVMUser:
' AS BLOB));
