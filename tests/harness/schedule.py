"""Decides which tests belong to the gate, the long tests and the lab, and divides them into parts. This module does no I/O."""
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

# The gate runs every test of these levels, and the tests in GATE_TESTS, unless FOLDERS names a test.
QUICK_LEVELS = ("unit", "purity", "scenario")
NODE_LEVELS = ("gate", "bus", "sim", "docs", "api", "clients", "web", "component", "testbed", "debian13", "lab")
# They assert no time. The longest ones come first, because two run at once.
GATE_TESTS = ("gate.cluster", "gate.life", "gate.node", "gate.reach", "gate.recording", "docs.words", "sim.scenarios",
              "component.bad_input", "gate.storage", "component.access", "component.rights", "component.gateway_power",
              "api.gateway_static", "component.contain", "component.confine", "component.licences",
              "component.stored_states")
LAB_LEVELS = ("debian13", "lab")
# Seconds for each step of the gate, on a new machine with two cores at 2 GHz.
GATE_BUDGET_S = {"packages": 120, "builds": 270, "checks": 90, "unit": 90, "nodes": 330}
PART_S = 27 * 60  # leaves three of a part's 30 minutes for the build

COMPUTE, CONFIG, GATEWAY = "services/compute-agent/", "services/config-store/", "services/api-gateway/"
WEB = "services/web/"
STORAGE, BACKUP, SDN = "services/storage-agent/", "services/backup-agent/", "services/sdn-agent/"
HTTP_CLIENT = "common/http/client."
HTTP_SERVER = ("common/http/server", "common/http/core/", "common/tls/")
HA = ("services/ha-", "common/ha/")
VM = (COMPUTE + "vm/", COMPUTE + "core/vm/", COMPUTE + "core/hardware/", COMPUTE + "guest/", COMPUTE + "drivers/")
OPERATION = COMPUTE + "operation/"
CT = (COMPUTE + "ct/", COMPUTE + "core/ct/", COMPUTE + "guest/", COMPUTE + "drivers/lxc")
MOVE = (COMPUTE + "migration/", COMPUTE + "core/migration/", "common/stream/")
MOUNT = ("services/config-fs/", CONFIG + "mount/", CONFIG + "core/mount/")
DOWNLOAD = (STORAGE + "images/", STORAGE + "core/images/")
CEPH = (STORAGE + "ceph/", "services/ceph-agent/", "services/storage-worker/ceph/")
FIREWALL = ("services/sdn-agent/firewall/", "services/sdn-agent/core/firewall/", "services/sdn-agent/ports/",
            "common/pure/config/firewall_")
ZONES = ("services/sdn-agent/zones/", "services/sdn-agent/core/zones/")
HOST = ("services/compute-agent/host/", "services/node-agent/")
IDENTITY = (CONFIG + "identity/", CONFIG + "core/identity/", "tests/support/identity.py")
IMPORT = (CONFIG + "import/", CONFIG + "core/import/", "services/importer/pve/", "services/importer/core/pve/",
          "services/cli/pve.c")
C_CODE = ("common/", "services/", "tools/simulate/")
WORKER, PACKAGE = "services/storage-worker/", "deploy/package/"
# Each kernel driver uses the frame of the worker, and storage-agent's driver for devices.
DEVICES = (WORKER + "drivers/call.", WORKER + "drivers/driver.", WORKER + "main_driver.", WORKER + "drivers/turn.",
           STORAGE + "drivers/device")
ZFS = (WORKER + "drivers/zfs", WORKER + "core/zfs")
LVM = (WORKER + "core/lvm_scope", WORKER + "drivers/lvm", WORKER + "core/lvs")
ISCSI = (WORKER + "drivers/iscsi", WORKER + "core/iscsi", STORAGE + "drivers/luns")
SHARES = (WORKER + "drivers/mount", WORKER + "core/mounts", STORAGE + "drivers/mounted")
BTRFS = (WORKER + "drivers/btrfs", WORKER + "core/subvolume", STORAGE + "drivers/btrfs")
CHAINS = (STORAGE + "drivers/chain", STORAGE + "drivers/group")
TRANSFERS = (STORAGE + "transfer/", STORAGE + "tools/", STORAGE + "volumes/rpc_move.c")
REFERENCES = ("common/pure/config/marks", "common/pure/config/reference", CONFIG + "core/tree/", "tests/support/references.py")
CHANGES = (CONFIG + "changes/", CONFIG + "core/changes/", "common/tree/txn")
INSTALLER = ("deploy/image/", "tests/support/installer_")
SITES = ("services/site-agent/", CONFIG + "sites/", CONFIG + "workers/", "tests/support/sites.py")
KUBERNETES = ("services/fleet-agent/kubernetes/", "services/fleet-agent/core/kubernetes/", "tests/support/kubernetes")
LIVES = ("tests/life/",)
# A resident service starts node-agent, ceph-agent, site-worker and fleet-agent through these.
ON_DEMAND = ("common/service/forward.", "common/service/oneshot", "common/service/periodic.", "common/pure/codec/workers.",
             "common/pure/access/leader.", "proto/atoll/api/v1/workers.proto", "tools/contract/workers.py")
API_CLIENT = ("common/client/", "common/pure/codec/remote.")
CLUSTER_CORE = CONFIG + "core/cluster/"
CLUSTER_FILES = (CLUSTER_CORE + "cluster_conf.", CLUSTER_CORE + "corosync_conf.")
BACKUP_FRAME = (BACKUP + "backup.", BACKUP + "main.c")
GATEWAY_CALLS = tuple(GATEWAY + name for name in ("main.c", "gateway.", "lanes.c", "core/pace.", "core/answer.", "core/params.",
                                                  "core/router.", "core/status.", "audit.c"))
GATEWAY_LOGINS = tuple(GATEWAY + name for name in ("auth.c", "cookie.c", "core/credential.", "core/sessions."))
CONFIG_FRAME = (CONFIG + "config.", CONFIG + "main.c", CONFIG + "reply.c")
# A change of a file that begins with one of these paths selects the test. So does a change of the test itself.
FOLDERS: dict[str, tuple[str, ...]] = {
    "checks.analyzer": C_CODE,
    "checks.cppcheck": C_CODE,
    "checks.gcc": ("CMake", "tools/cmake/"),
    "checks.gcc_analyzer": ("CMake", "tools/cmake/"),
    "fuzz.campaign": ("common/",),
    "tsan.threads": ("common/io/", "common/backup/", "common/stream/"),
    "sim.model": ("tests/model/",),
    "sim.mutations": (*HA, "tools/ha-mutations.txt", "tools/mutations/", "tools/mutate"),
    "sim.random": (*HA, "tools/simulate/"),
    "docs.documents": ("README.md", "HACKING.md", "deploy/node/", "deploy/quickstart"),
    "docs.guides": ("docs/guides/", "services/cli/", "tests/docs/"),
    "api.gateway": (*HTTP_SERVER, GATEWAY + "core/"),
    "api.gateway_timed": (*HTTP_SERVER, GATEWAY + "core/"),
    "api.gateway_load": (*HTTP_SERVER, GATEWAY + "core/"),
    "api.gateway_site": (GATEWAY,),
    "api.manual_browser": ("tools/manual/", GATEWAY + "documents.c", GATEWAY + "core/static.c"),
    "clients.automation": ("tests/clients/", "docs/guides/automation.md"),
    "clients.clients": (*HTTP_SERVER, "proto/", *GATEWAY_CALLS, *GATEWAY_LOGINS),
    "clients.collection": ("tests/clients/", "proto/"),
    "clients.day": ("tests/clients/", "proto/"),
    "web.ceph_setup": (WEB + "pages/ceph/", "services/ceph-agent/core/setup"),
    "web.failover": (WEB + "pages/ha/", WEB + "pages/guest/guest-failover", "tests/web/test_failover.py"),
    "web.fleets": (WEB, "services/fleet-agent/", "proto/atoll/fleet/", "proto/atoll/desktop/",
                   "tests/web/test_fleets.py"),
    "web.firewall": (WEB, "tests/web/test_firewall.py"),
    "web.first_day": (WEB, GATEWAY + "documents.", GATEWAY + "core/static."),
    "web.identity": (WEB, *IDENTITY),
    "component.objects": ("common/pure/config/collection", "common/tree/collection", "services/config-store/tree/objects",
                          "services/config-store/core/tree/removed", SDN + "zones/", SDN + "firewall/rpc"),
    "component.references": (*REFERENCES, "proto/"),
    "testbed.references": (*REFERENCES, CONFIG + "cluster/rpc_remove.c"),
    "component.bin": (COMPUTE + "bin/", COMPUTE + "core/bin/", COMPUTE + "guest/", STORAGE + "drivers/", STORAGE + "volumes/",
                      "common/pure/guest/bin.", "common/tree/bin.", "services/cli/bin.c"),
    "component.changes": CHANGES,
    "component.undo": (*CHANGES, COMPUTE + "bin/", COMPUTE + "operation/", STORAGE + "drivers/bin", "common/pure/base/action."),
    "component.undo_previews": CHANGES,
    "testbed.all_backups": (STORAGE + "backup/rpc_inventory.c", COMPUTE + "bin/rpc_bring_back.c"),
    "testbed.guest_identity": (CONFIG + "core/tree/guest_identities.", CONFIG + "methods/rpc_store.c",
                               COMPUTE + "replica/sync.c"),
    "testbed.recovery_return": ("services/site-agent/recovery/", "services/site-agent/worker/"),
    "testbed.recovery_trust": ("services/site-agent/recovery/", "services/site-agent/core/recovery/"),
    "testbed.recovery_identity": ("services/site-agent/recovery/", "services/site-agent/core/recovery/"),
    "testbed.changes": (*CHANGES, CONFIG + "tree/", CONFIG + "cluster/start.c"),
    "component.pool_limits": IDENTITY,
    "component.identity": (*IDENTITY, *GATEWAY_LOGINS),
    "component.active_directory": (*IDENTITY, "tests/support/samba.py"),
    "web.import_pve": (WEB + "pages/import/pve", "proto/atoll/import/", "tests/web/test_import_pve.py"),
    "web.network": (WEB, "tests/web/test_network.py"),
    "web.node_network": (WEB + "pages/node/node-network", SDN + "host/"),
    "web.places": (WEB, "tests/support/page_rules.js", "tests/web/test_places.py"),
    "web.rights": (WEB, "proto/", "tools/contract/web.py", "tests/support/press_controls.js", "tests/web/test_rights.py"),
    "web.kubernetes": (WEB + "pages/fleet/", "proto/atoll/kubernetes/",
                       "tests/web/test_kubernetes.py"),
    "web.sites": (WEB, "proto/atoll/site/", "proto/atoll/recovery/", "tests/web/test_sites.py"),
    "web.system": (WEB + "pages/node/", "tests/web/test_system.py"),
    "web.web": (WEB, "tests/web/"),
    "component.backup_jobs": (BACKUP + "jobs/", BACKUP + "core/jobs/", "common/tool/mail", *BACKUP_FRAME,
                              CONFIG + "view/backup_jobs.c", *API_CLIENT),
    "component.certificates": (*HOST, *HTTP_SERVER, GATEWAY + "cert_watch."),
    "component.notifications": (*HOST, HTTP_CLIENT),
    "component.warnings": HOST,
    "testbed.rolling_upgrade": (*HOST, *API_CLIENT),
    "testbed.proof": ("services/node-agent/proof/", "services/node-agent/core/proof/", "deploy/guest-image/",
                      SDN + "core/zones/probe", SDN + "zones/rpc_probe", SDN + "zones/rpc_check", *API_CLIENT),
    "component.host": (*HOST, "common/tool/", *ON_DEMAND, GATEWAY + "batch.c", GATEWAY + "core/batch."),
    "component.backup_storages": (STORAGE + "backup/",),
    "component.backup_store": (BACKUP + "store/", BACKUP + "core/store/", BACKUP + "recover/", *HTTP_SERVER, *BACKUP_FRAME),
    "component.s3_minio": (BACKUP + "store/", BACKUP + "core/s3/", "common/http/client."),
    "component.s3_radosgw": (BACKUP + "store/s3/", BACKUP + "core/s3/"),
    "component.bus_link": ("common/bus/",),
    "component.cases": ("tests/support/cases.py", "tests/support/node.py", "tests/support/testbed.py"),
    "component.ceph_node": (*CEPH, *ON_DEMAND),
    "component.cli": ("services/cli/", "tools/contract/"),
    "component.concurrent": (COMPUTE + "guest/", "common/tree/"),
    "component.consoles": (COMPUTE + "console/", COMPUTE + "core/console/", GATEWAY + "console.c", GATEWAY + "spice.",
                           GATEWAY + "core/tunnel."),
    "component.containers": (*CT, "common/tool/ext4"),
    "component.ct_backup": (COMPUTE + "backup/", *CT, "common/backup/", BACKUP + "mover/"),
    "component.vm_debian": VM,
    "component.vm_memory": (COMPUTE + "vm/memory", COMPUTE + "core/vm/balloon", COMPUTE + "drivers/libvirt"),
    "component.ct_btrfs": (*CT, *BTRFS, STORAGE + "volumes/"),
    "component.ct_images": (COMPUTE + "ct/task_create.c", STORAGE + "drivers/dir", STORAGE + "volumes/rpc_alloc.c"),
    "component.ct_debian": CT,
    "component.ct_setup": CT,
    "component.ct_lifecycle": (*CT, OPERATION, STORAGE),
    "component.ct_restore": (COMPUTE + "backup/ct_", COMPUTE + "ct/lxc-files/", "common/backup/extract",
                             BACKUP + "mover/files/"),
    "component.cut_uploads": (GATEWAY + "upload.c", GATEWAY + "core/multipart.", STORAGE),
    "component.device_backup": (COMPUTE + "backup/", STORAGE + "drivers/scratch.", STORAGE + "volumes/scratch."),
    "component.downloads": (*DOWNLOAD, HTTP_CLIENT),
    "component.import_pve": (*IMPORT, *API_CLIENT),
    "component.import_vmware": (STORAGE + "import/", STORAGE + "core/import/", STORAGE + "drivers/esxi", "common/import/",
                                "services/importer/machines/", "services/importer/core/machines/",
                                COMPUTE + "backup/vm_import_live.c", "services/cli/import_machine.c"),
    "component.launch": (*DOWNLOAD, COMPUTE + "launch/", COMPUTE + "core/launch/", "services/cli/launch.c"),
    "component.registry": DOWNLOAD,
    "component.applications": (*CT, *DOWNLOAD, OPERATION + "update", "services/cli/application.c"),
    "component.events": (CONFIG + "events/", CONFIG + "core/events/", CONFIG + "view/view.", GATEWAY + "events.c",
                         "tools/subscribe-"),
    "component.file_restore": (BACKUP + "mover/browse/", COMPUTE + "backup/file_", GATEWAY + "download.c"),
    "component.files": ("common/pure/", "common/tree/"),
    "component.guest_image": ("deploy/guest-image/",),
    "component.hangs": (COMPUTE + "drivers/", COMPUTE + "ct/file_calls.", COMPUTE + "vm/hypervisor.",
                        COMPUTE + "vm/live_state.c", STORAGE + "drivers/pbs.c", STORAGE + "remains/",
                        "services/node-agent/health/", "common/io/file_probe."),
    "component.host_network": (SDN + "host/", SDN + "core/host/", SDN + "apply/", GATEWAY + "connection.c"),
    "component.kill": ("common/bus/", "common/io/", "common/task/", "common/service/", *CONFIG_FRAME),
    "component.life": (COMPUTE, STORAGE),
    "component.many_guests": ("common/task/", STORAGE),
    "component.member": ("common/member/",),
    "component.alerts": (CONFIG + "metrics/", CONFIG + "core/metrics/", "deploy/monitoring/"),
    "component.metrics": (CONFIG + "metrics/", CONFIG + "core/metrics/"),
    "component.package": ("deploy/",),
    "component.package_scripts": ("deploy/package/",),
    "component.pam": (CONFIG + "identity/",),
    "component.quickstart": ("deploy/",),
    "component.sdn_network": (SDN,),
    "component.config_fs": MOUNT,
    "component.shell_scripts": ("services/cli/", COMPUTE + "local/", COMPUTE + "core/local/"),
    "component.storage_health": (STORAGE + "drivers/dir", STORAGE + "push.c", STORAGE + "worker/health.c"),
    "component.storage_iscsi": (STORAGE + "drivers/", "services/storage-worker/"),
    "component.storage_rbd": ("services/storage-worker/",),
    "component.disks": (STORAGE + "disks/", "services/storage-worker/disks/", "common/tool/"),
    "component.storage_tools": (STORAGE + "content/", "common/tool/"),
    "component.advice": (*VM, COMPUTE + "launch/", COMPUTE + "core/launch/"),
    "component.start_check": (*VM, *CT, COMPUTE + "check/", *IMPORT, STORAGE + "import/"),
    "component.storage_node": (STORAGE,),
    "component.storage_types": (STORAGE, "services/storage-worker/", "tools/storage-plugin/"),
    "component.tasks": ("common/task/", COMPUTE + "node/"),
    "component.tenants": (COMPUTE, STORAGE, "common/task/"),
    "component.vm": VM,
    "component.vm_backup": (COMPUTE + "backup/", BACKUP + "mover/image/", "common/backup/", "common/tool/qemu"),
    "component.vm_restore": (COMPUTE + "backup/vm_", COMPUTE + "core/vm/restore", BACKUP + "mover/image/",
                             "common/backup/reader"),
    "component.vm_devices": VM,
    "component.vm_hardware": VM,
    "component.vm_disks": VM,
    "component.vm_power": VM,
    "component.vm_settings": VM,
    "component.all_backups": ("common/pure/guest/former_guest.", "common/pure/access/retired.", COMPUTE + "bin/",
                              COMPUTE + "core/bin/",
                              STORAGE + "backup/", STORAGE + "core/inventory.", STORAGE + "remains/"),
    "component.backup_defaults": ("common/pure/guest/former_guest.", "common/pure/storage/retention.", COMPUTE + "backup/",
                                  COMPUTE + "core/ct/backup.", STORAGE + "backup/", STORAGE + "core/prune.",
                                  "services/backup-agent/"),
    "component.guest_identity": ("common/pure/codec/guest_identity.", "common/pure/storage/retention.", COMPUTE + "backup/",
                                 CONFIG + "core/tree/guest_identities.",
                                 STORAGE + "backup/"),
    "component.proof_clean_up": ("services/node-agent/proof/leftovers.c",),
    "component.previews": ("common/pure/codec/preview.", "common/task/", COMPUTE + "guest/", COMPUTE + "core/guest/reverts.",
                           OPERATION, STORAGE + "tasks.c", STORAGE + "rpc_config.c", CONFIG + "core/tree/foreseen.",
                           "tools/contract/previews.py", "services/site-agent/recovery/preview.c"),
    "component.letters": ("common/pure/formats/letters.", "common/pure/codec/codec_guest.c", CONFIG + "core/view/", OPERATION,
                          STORAGE + "drivers/dir"),
    "component.live_settings": (*VM, *CT, SDN + "ports/", "proto/atoll/qemu/", "proto/atoll/lxc/",
                                "tests/component/live_cases.py", "tests/support/engine_state.py"),
    "component.pending_at_stop": (COMPUTE + "vm/task_power.c", COMPUTE + "vm/vm.c", COMPUTE + "ct/task", COMPUTE + "ct/ct.c"),
    "component.mtunnel": (COMPUTE + "migration/", COMPUTE + "core/migration/", STORAGE + "content/",
                          "services/site-agent/worker/"),
    "component.options": ("proto/atoll/cluster/v1/options.proto", "proto/atoll/ha/v1/ha.proto",
                          "proto/atoll/node/v1/host.proto", "common/pure/config/cluster_options", COMPUTE + "guest/bandwidth",
                          CONFIG + "methods/rpc_options.c", "services/node-agent/system/config.c"),
    "component.vm_snapshots": (*VM, OPERATION, STORAGE),
    "component.watchdog": ("services/watchdog/",),
    "testbed.addresses": (SDN + "addresses/", SDN + "core/addresses/", SDN + "dhcp."),
    "testbed.associate": (GATEWAY + "cluster.", CONFIG + "cluster/join/", CLUSTER_CORE + "rotation."),
    "testbed.backup_moves": (COMPUTE + "backup/", COMPUTE + "migration/vm_bitmaps.c"),
    "testbed.ceph": CEPH,
    "testbed.cluster": (CONFIG + "cluster/", CLUSTER_CORE, "common/member/", *CONFIG_FRAME),
    "testbed.conversions": (*TRANSFERS, STORAGE + "files/", STORAGE + "helpers/", COMPUTE + "migration/"),
    "testbed.copy_volume": (STORAGE + "content/task_copy.c", *TRANSFERS),
    "testbed.crash_points": (CONFIG + "cluster/", *CLUSTER_FILES, CLUSTER_CORE + "rotation."),
    "testbed.failover": (*HA, OPERATION, COMPUTE + "vm/volumes/", COMPUTE + "replica/"),
    "testbed.life_device_replicas": (COMPUTE + "replica/", STORAGE + "drivers/device_replica.c"),
    "testbed.life_mixed": (STORAGE,),
    "testbed.life_kills": (OPERATION, COMPUTE + "operations.c", COMPUTE + "guest/repairs.", COMPUTE + "vm/volumes/"),
    "testbed.life_chain": (STORAGE + "drivers/", "services/compute-agent/vm/volumes/"),
    "testbed.life_dir_chain": (STORAGE + "drivers/", "services/compute-agent/vm/volumes/"),
    "testbed.life_btrfs": (STORAGE, "services/storage-worker/"),
    "testbed.life_streams": (STORAGE, "services/storage-worker/", COMPUTE + "migration/", COMPUTE + "replica/"),
    "testbed.life_rbd": (STORAGE, "services/storage-worker/"),
    "testbed.life_glusterfs": ("services/storage-worker/",),
    "testbed.life_strict": (STORAGE, "services/storage-worker/"),
    "testbed.firewall": (*FIREWALL, SDN + "core/addresses/", COMPUTE + "guest/claims.", COMPUTE + "core/guest/claims."),
    "testbed.firewall_random": FIREWALL,
    "component.firewall_defaults": (*FIREWALL, *ZONES, COMPUTE + "guest/firewall.", COMPUTE + "guest/claims.",
                                    COMPUTE + "guest/tags."),
    "component.published": (SDN + "reach/", SDN + "core/reach/", SDN + "leases.", COMPUTE + "guest/reach.",
                            COMPUTE + "core/guest/reach.", COMPUTE + "ct/lxc-start/dhcp.", "common/pure/formats/publish.",
                            "common/io/listeners."),
    "testbed.published": (SDN + "reach/", SDN + "core/reach/", COMPUTE + "guest/reach.", "services/cli/session"),
    "component.exec": (COMPUTE + "console/", COMPUTE + "ct/lxc-exec/", "services/cli/session", "services/cli/copy/",
                       "services/cli/core/program.", "common/backup/tree_copy.", "common/pure/formats/exec_frame."),
    "testbed.guests": (COMPUTE + "guest/",),
    "testbed.ha": (*HA, "services/watchdog/"),
    "testbed.healthy": HA,
    "testbed.routing": ZONES,
    "testbed.zones": ZONES,
    "testbed.shared_group": (STORAGE + "worker/",),
    "testbed.masters": (GATEWAY + "cluster.", "common/bus/", CONFIG + "view/view.", CONFIG + "view/status_relay."),
    "testbed.migration": MOVE,
    "testbed.migration_timed": MOVE,
    "testbed.identity": IDENTITY,
    "testbed.import_cluster": IMPORT,
    "testbed.import_host": (*IMPORT, *API_CLIENT),
    "testbed.kubernetes": (*KUBERNETES, *API_CLIENT),
    "testbed.launched": (COMPUTE + "launch/", "services/config-store/metrics/"),
    "testbed.move_ct": (*MOVE, COMPUTE + "ct/"),
    "testbed.nemesis": (CONFIG + "tree/", CONFIG + "methods/", "common/etcd/", "common/grpc/"),
    "testbed.network_life": (*FIREWALL, SDN + "addresses/"),
    "testbed.ports": (SDN + "ports/", SDN + "core/ports/", SDN + "drivers/", *CT, *VM),
    "testbed.network_change": (SDN + "apply/host/", "services/ha-lrm/"),
    "testbed.first_boot": ("deploy/image/first_boot/", "deploy/image/installer/core/node.py"),
    "testbed.preconditions": MOVE,
    "testbed.transfer_networks": (*MOVE, "common/pure/config/cluster_options", COMPUTE + "replica/volumes.c"),
    "testbed.rbd": (STORAGE + "worker/", "services/storage-worker/", *MOVE),
    "testbed.reach": (SDN, "tests/life/reach_"),
    "component.compose": ("services/fleet-agent/compose/", "services/fleet-agent/core/compose/", "proto/atoll/compose/",
                          "services/cli/compose.c", "services/node-agent/system/paths.c"),
    "component.fleet_settings": ("services/fleet-agent/", "proto/atoll/fleet/", "proto/atoll/desktop/",
                                 "proto/atoll/kubernetes/"),
    "component.fleet_updates": ("services/fleet-agent/", "proto/atoll/fleet/", "services/compute-agent/ct/rpc_sockets.c"),
    "testbed.fleets": ("services/fleet-agent/", CONFIG + "workers/", CONFIG + "core/workers/", "common/pure/access/owner.h",
                       *API_CLIENT, *ON_DEMAND),
    "testbed.sites": (*SITES, GATEWAY + "forward.c", "services/cli/site.c", "common/http/websocket.", *API_CLIENT, *ON_DEMAND),
    "testbed.recovery": (*SITES, COMPUTE + "backup/", "services/node-agent/proof/stage.c", *API_CLIENT),
    "testbed.remote": (*MOVE, "common/rest/"),
    "testbed.replication": (COMPUTE + "replica/", BACKUP + "replication/", BACKUP + "core/replication/", *BACKUP_FRAME),
    "testbed.config_fs": MOUNT,
    "testbed.stranded": (CONFIG + "cluster/", CLUSTER_CORE + "stranded."),
    "testbed.testbed": ("tests/support/", "deploy/node/"),
    "testbed.released": ("proto/", "common/bus/", "common/service/", COMPUTE + "migration/", CONFIG + "tree/",
                         CONFIG + "core/migrations/", CONFIG + "cluster/format.", "services/fleet-agent/core/",
                         "services/site-agent/core/", "common/ha/"),
    "testbed.released_joins": (CONFIG + "cluster/join/", CONFIG + "cluster/format."),
    "testbed.upgrade": ("proto/", "tools/contract/"),
    "testbed.keys": (CLUSTER_CORE + "backup.", CLUSTER_CORE + "joining.", CLUSTER_CORE + "revoked.", CONFIG + "cluster/start.c",
                     CONFIG + "cluster/rpc_leave.c", CONFIG + "core/tree/backup_keys.", CONFIG + "core/migrations/",
                     "common/ha/votes."),
    "testbed.witness": (CONFIG + "cluster/witness/", *CLUSTER_FILES, CLUSTER_CORE + "witness_conf.",
                        CLUSTER_CORE + "rotation."),
    "debian13.debian13": ("deploy/", "tests/debian13/", COMPUTE + "drivers/libvirt"),
    "debian13.gate": ("deploy/packages.txt", "tests/harness/", "tools/cmake/", "deploy/image/builder/toolchain.py"),
    "lab.lab": (PACKAGE, "docs/guides/installation.md"),
    "lab.lab_empty": ("deploy/packages.txt", "deploy/CMakeLists.txt", "docs/guides/installation.md"),
    "lab.lab_install_cluster": INSTALLER,
    "lab.lab_install_questions": INSTALLER,
    "lab.lab_install_tutorial": (*INSTALLER, "docs/tutorial/image.md", "docs/tutorial/first-"),
    "lab.lab_install_xfs": INSTALLER,
    "lab.lab_image_node": (*INSTALLER, WORKER + "drivers/lvm"),
    "lab.lab_faults": (*LVM, *SHARES, WORKER + "drivers/reach", WORKER + "core/reach", "common/confine/", SDN + "core/ports/"),
    "lab.lab_install_zfs": (*INSTALLER, PACKAGE + "repository", "services/node-agent/upgrade/upgrade.c"),
    "lab.lab_quickstart": ("deploy/quickstart", "deploy/node/quickstart.py", "deploy/node/systemd.py"),
    "lab.lab_upgrade": ("services/node-agent/upgrade/", "services/node-agent/system/"),
    "lab.lab_debian13": (COMPUTE + "drivers/libvirt", PACKAGE + "node/apparmor"),
    "lab.lab_cluster": (CONFIG + "cluster/", PACKAGE + "witness/", PACKAGE + "associate/", SDN + "core/zones/wireguard"),
    "lab.lab_ha": ("services/ha-lrm/", "services/watchdog/", PACKAGE + "guests-down"),
    "lab.lab_watchdogs": ("services/watchdog/", "common/ha/watchdog."),
    "lab.lab_ceph": (WORKER + "ceph/",),
    "lab.lab_network": (SDN + "apply/host/", PACKAGE + "node/ifupdown-hook"),
    "lab.lab_ports": (SDN + "drivers/port_", SDN + "ports/", SDN + "core/ports/"),
    "lab.lab_kubernetes": KUBERNETES,
    "lab.lab_zones": ZONES,
    "lab.lab_proof": ("services/node-agent/proof/", PACKAGE + "guest-images"),
    "lab.lab_wireguard": (*ZONES, SDN + "drivers/devices"),
    "lab.lab_conformance": (*DEVICES, *ZFS, *LVM, *BTRFS, "tools/storage-plugin/"),
    "lab.lab_bin": (STORAGE + "drivers/bin", STORAGE + "volumes/bin"),
    "lab.lab_undo": (COMPUTE + "operation/return", COMPUTE + "operation/swap", STORAGE + "volumes/rpc_bin_overwrite"),
    "lab.lab_life_zfspool": (*DEVICES, *ZFS),
    "lab.lab_life_lvmthin": (*DEVICES, *LVM),
    "lab.lab_life_nfs": (*SHARES, COMPUTE + "drivers/libvirt_apparmor.c"),
    "lab.lab_hardware": (COMPUTE + "vm/usb", COMPUTE + "vm/task_usb", COMPUTE + "vm/memory", COMPUTE + "vm/hardware/host"),
    "lab.lab_storage": (*LVM, *SHARES),
    "lab.lab_storage_faults": (*ZFS, *LVM, *SHARES, STORAGE + "worker/health.c"),
    "lab.lab_moves": (*TRANSFERS, STORAGE + "drivers/device_create.c"),
    "lab.lab_iscsi": (*ISCSI, WORKER + "drivers/rbd_kernel.c"),
    "lab.lab_disks": (STORAGE + "disks/", WORKER + "disks/", WORKER + "core/disks/", "common/tool/disk",
                      "common/pure/base/foreign"),
    "lab.lab_guest_disks": (*ZFS, *LVM, PACKAGE + "node/guest-", COMPUTE + "core/vm/domxml_host.c"),
    "lab.lab_zfs": (*ZFS, "common/tool/disk", "common/pure/base/foreign"),
    "lab.lab_san": (*LVM, *CHAINS),
    "lab.lab_san_pair": (*LVM, *CHAINS),
    "lab.lab_life_zfs": (*ZFS, *LIVES),
    "lab.lab_life_btrfs": (*BTRFS, *LIVES),
    "lab.lab_life_cifs": (*SHARES, *LIVES),
    "lab.lab_life_lvm": (*LVM, *LIVES),
    "lab.lab_life_luns": (*ISCSI, *LIVES),
    "lab.lab_random_zfs": (*ZFS, *LIVES),
    "lab.lab_random_lvm": (*LVM, *LIVES),
    "lab.lab_random_shares": (*SHARES, *ISCSI, *LIVES),
    "lab.lab_clones": (*ZFS, *SHARES),
}
# Each source of the product must select a long test or a lab that runs a node. These prefixes need not, for the given reason.
WITHOUT_NODE_TEST: dict[str, str] = {}
LEVELS_WITHOUT_NODE = ("bus", "sim", "api")  # they run single programs, or fakes
PRODUCT = ("common/", "services/", "proto/", "deploy/")
SOURCE_SUFFIXES = (".c", ".h", ".proto", ".py", ".sh", ".ts", ".tsx", ".css", ".html")
# Only `tests/run full`, or their names, run these. They repeat other tests for longer, or with further storage types.
ENDURANCE = ("testbed.healthy", "debian13.gate", "lab.lab_life_zfs", "lab.lab_life_btrfs", "lab.lab_life_cifs",
             "lab.lab_life_lvm", "lab.lab_life_luns", "lab.lab_random_zfs", "lab.lab_random_lvm", "lab.lab_random_shares",
             "lab.lab_clones")
# These only need processor time, so they run beside the other tests at the lowest priority.
BACKGROUND = ("checks.analyzer", "checks.cppcheck", "checks.gcc", "checks.gcc_analyzer")


class Cost(NamedTuple):
    seconds: int
    runs_alone: bool


def is_in_gate(name: str) -> bool:
    return name in GATE_TESTS or name.split(".")[0] in QUICK_LEVELS and name not in FOLDERS


def group_of(name: str) -> str:
    """Returns the first of the commands `long`, `lab` and `full` that runs a test outside the gate."""
    return "full" if name in ENDURANCE else "lab" if name.split(".")[0] in LAB_LEVELS else "long"


def selects(name: str, source: str, path: str) -> bool:
    """Returns whether a change of a file concerns a test. `source` is its script, or the folder that it tests."""
    return path.startswith((source, *FOLDERS.get(name, ()))) and not path.endswith("/README.md")


def affected_tests(sources: Mapping[str, str], changed: Sequence[str]) -> list[str]:
    return [name for name, source in sources.items()
            if group_of(name) != "full" and any(selects(name, source, path) for path in changed)]


def selection_faults(files: Sequence[str], folders: Mapping[str, tuple[str, ...]], excused: Mapping[str, str]) -> list[str]:
    """Names the sources of the product that select no test on a node, and the excuses that are not needed."""
    levels = set(NODE_LEVELS) - set(LEVELS_WITHOUT_NODE)
    tested = tuple({path for name, paths in folders.items() if name.split(".")[0] in levels and name not in ENDURANCE
                    for path in paths})
    holes = [path for path in files if path.startswith(PRODUCT) and path.endswith(SOURCE_SUFFIXES)
             and "tests" not in path.split("/") and not path.startswith(tested)]
    return [*(f"{path} selects no test on a node; add it to FOLDERS, or give the reason in WITHOUT_NODE_TEST"
              for path in holes if not any(reason and path.startswith(prefix) for prefix, reason in excused.items())),
            *(f"WITHOUT_NODE_TEST no longer needs {prefix}" for prefix in excused
              if not any(path.startswith(prefix) for path in holes))]


def estimate_seconds(costs: Mapping[str, Cost]) -> int:
    """Two tests run at once, the longest first. The tests that run alone follow."""
    lanes = [0, 0]
    for seconds in sorted((cost.seconds for name, cost in costs.items() if not cost.runs_alone and name not in BACKGROUND),
                          reverse=True):
        lanes[lanes.index(min(lanes))] += seconds
    background = sum(cost.seconds for name, cost in costs.items() if name in BACKGROUND)
    return max(*lanes, background) + sum(cost.seconds for cost in costs.values() if cost.runs_alone)


def split_labs(names: Collection[str]) -> tuple[list[str], list[str]]:
    labs = [name for name in names if name.split(".")[0] in LAB_LEVELS]
    return labs, [name for name in names if name not in labs]


def estimate_minutes(costs: Mapping[str, Cost]) -> int:
    """The lab does not run beside other tests."""
    return round(sum(estimate_seconds({name: costs[name] for name in group}) for group in split_labs(costs)) / 60)


def describe_hours(costs: Mapping[str, Cost]) -> str:
    """Returns the words of tests/README.md about the time of all tests outside the gate."""
    def hours(mode: str) -> int:
        return round(estimate_minutes({name: cost for name, cost in costs.items() if mode in ("full", group_of(name))}) / 60)

    in_turn = round(sum(cost.seconds for cost in costs.values()) / 3600)
    return (f"the long tests take about {hours('long')} hours, the lab {hours('lab')} and `full` {hours('full')}; "
            f"one after the other, all tests would take {in_turn}.")


def fill_parts(costs: Mapping[str, Cost], capacity_s: int) -> list[list[str]]:
    """Puts each test into the first part that has room for it, the longest tests first."""
    parts: list[dict[str, Cost]] = []
    for name in sorted(costs, key=lambda name: -costs[name].seconds):
        part = next((part for part in parts if estimate_seconds({**part, name: costs[name]}) <= capacity_s), None)
        if part is None:
            parts.append(part := {})
        part[name] = costs[name]
    return [sorted(part) for part in parts]


def divide(costs: Mapping[str, Cost], count: int | None = None) -> list[list[str]]:
    """Returns `count` parts of about the same length; by default as many as PART_S requires."""
    if count is None:
        return fill_parts(costs, PART_S)
    capacity_s = max(estimate_seconds(costs) // count, *(cost.seconds for cost in costs.values()))
    while len(parts := fill_parts(costs, capacity_s)) > count:
        capacity_s += 1 + capacity_s // 50
    return parts + [[] for _ in range(count - len(parts))]
