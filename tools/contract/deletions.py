"""Refuses a DELETE method that has neither a preview nor a reason to have none (decision 0056)."""
from typing import Any

from errors import ContractError

# These destroy no data and stop no guest. A line has a service and its methods.
REASONS = {
    "It removes a setting, and the same call that made it makes it again.": """
        access.Realms DeleteSyncJob
        access.Access DeleteRole
        backup.BackupJobs DeleteBackupJob DeleteRestoreTest
        ceph.Pools DestroyRule
        certificate.Acme RemovePlugin
        datastore.Datastores DeleteSync
        datastore.Endpoints DeleteEndpoint
        firewall.Aliases DeleteCluster DeleteVm DeleteCt
        firewall.Entries DeleteCluster DeleteVm DeleteCt
        firewall.Groups Delete
        firewall.Rules DeleteCluster DeleteGroup DeleteNode DeleteVm DeleteCt DeleteVnet
        firewall.Sets DeleteCluster DeleteVm DeleteCt
        ha.Ha RemoveResource RemoveRule RemoveGroup RemoveFencing
        hardware.CpuModels Delete
        image.Sources DeleteSource
        kubernetes.Clusters DeleteVersion
        mapping.Mappings DeletePci DeleteUsb DeleteDir
        metrics.Servers DeleteServer
        notification.Notifications RemoveSendmail RemoveSmtp RemoveGotify RemoveWebhook RemoveMatcher
        pool.Pools DeletePool DeletePoolById
        sdn.Addresses Delete
        sdn.Controllers Delete
        sdn.Fabrics Delete
        sdn.Ipams Delete
        sdn.Members Delete
        sdn.NameServers Delete
        sdn.PrefixLists Delete
        sdn.PrefixRules Delete
        sdn.RouteRules Delete
        sdn.Sdn DestroyNetwork
        sdn.Subnets Delete
        sdn.Vnets Delete
        sdn.Zones Delete
        site.Sites Delete""",
    "It removes a group and its permissions. The desktops of its users stay.": """
        access.Access DeleteGroup""",
    "It ends a credential, and a new one can take its place.": """
        access.Access Logout DeleteToken
        access.Factors DeleteFactor DeleteFactors
        certificate.Acme Deactivate
        certificate.Certificates Delete Revoke
        events.Events Revoke""",
    "It removes a machine or a daemon that holds neither guests nor their data.": """
        ceph.Daemons DestroyMonitor DestroyManager DestroyServer
        cluster.ClusterConfig RemoveWitness RemoveAssociate""",
    "It removes a node that is off. The files and volumes of its guests stay.": """
        cluster.ClusterConfig RemoveNode""",
    "It removes copied settings of guests that cannot start yet. Their disks and their source stay.": """
        import.Pve Cancel""",
    "It lets HA move guests back. That is a migration, after which each guest that ran runs again.": """
        ha.Ha DisableMaintenance""",
    "It stages or discards a change, ends a wait or a watch, or does nothing.": """
        network.Network Remove Revert
        node.NodeSettings DeleteSubscription
        node.NodeUpgrades CancelUpgrade
        recovery.Plans DeleteClaim
        sdn.Sdn Unlock""",
    "It ends a task, which takes back only its own unfinished work. For a live restore, that is the guest that it started.": """
        task.Tasks Stop""",
}


def names_in(table: str) -> list[str]:
    rows = [line.split() for line in table.strip().splitlines()]
    return [f"atoll.{service.replace('.', '.v1.')}.{name}" for service, *names in rows for name in names]


def check(methods: list[Any]) -> None:
    listed = [name for table in REASONS.values() for name in names_in(table)]
    for method in methods:
        if method.preview is not None and method.full_name in listed:
            raise ContractError(f"{method.full_name}: it has a preview, so take it out of tools/contract/deletions.py")
        if method.verb == "delete" and method.preview is None and method.full_name not in listed \
                and not method.full_name.startswith("atoll.test."):
            raise ContractError(f"{method.full_name}: a DELETE method needs the option preview, or a reason in "
                                "tools/contract/deletions.py if it destroys no data and stops no guest")
    services = {method.service.full_name for method in methods}
    for name in sorted(set(listed) - {method.full_name for method in methods}):
        if name.rpartition(".")[0] in services:
            raise ContractError(f"tools/contract/deletions.py: {name} does not exist")
