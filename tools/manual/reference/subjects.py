"""The things that have settings, and the methods from which their pages take the keys."""
from dataclasses import dataclass

NOT_SETTINGS = {"node", "delete", "digest", "revert", "force", "skiplock"}  # these steer a request


@dataclass(frozen=True)
class Subject:
    name: str
    title: str
    commands: tuple[str, ...]  # the page lists the parameters of the first, and names all

    @property
    def page(self) -> str:
        return f"reference/settings/{self.name}.md"


SUBJECTS = [
    Subject("vm", "VM settings", ("vm set", "vm create")),
    Subject("container", "Container settings", ("ct set", "ct create")),
    Subject("storage", "Storage settings", ("storage create", "storage set")),
    Subject("datacenter", "Datacenter settings", ("cluster options set",)),
    Subject("backup-job", "Backup job settings", ("backup job create", "backup job set")),
    Subject("restore-test", "Restore test settings", ("backup test create", "backup test set")),
    Subject("backup-store", "Backup store settings", ("datastore create", "datastore set")),
    Subject("backup-server", "Backup server settings", ("datastore server set",)),
    Subject("sync-job", "Sync job settings", ("datastore sync create", "datastore sync set")),
    Subject("replication-job", "Replication job settings", ("replication create", "replication set")),
    Subject("ha-resource", "HA resource settings", ("ha resource create", "ha resource set")),
    Subject("ha-rule", "HA rule settings", ("ha rule create", "ha rule set")),
    Subject("ha-group", "HA group settings", ("ha group create", "ha group set")),
    Subject("fence-device", "Fence device settings", ("ha fence set",)),
    Subject("metric-server", "Metric server settings", ("metrics server create", "metrics server set")),
    Subject("cpu-model", "CPU model settings", ("hardware cpu-model create", "hardware cpu-model set")),
    Subject("pci-mapping", "PCI mapping settings", ("mapping pci create", "mapping pci set")),
    Subject("usb-mapping", "USB mapping settings", ("mapping usb create", "mapping usb set")),
    Subject("folder-mapping", "Folder mapping settings", ("mapping dir create", "mapping dir set")),
    Subject("user", "User settings", ("access user create", "access user set")),
    Subject("token", "API token settings", ("access token create", "access token set")),
]
