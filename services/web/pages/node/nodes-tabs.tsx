// The second row of tabs in the nodes of the datacenter: the cluster, high availability, and the hardware that VMs may use.
import { may, mayAnywhere } from '../../app/rights';
import { FoldingTabs } from '../../forms/subtabs';
import { t as cluster } from '../../texts/cluster';
import { t as mappings } from '../../texts/mappings';
import { t } from '../../texts/nodes';
import { t as places } from '../../texts/places';

const PROBES = {
    '/nodes/associates': '/cluster/config/associates',
    '/ha/resources': '/cluster/ha/resources',
    '/ha/rules': '/cluster/ha/rules',
    '/ha/groups': '/cluster/ha/groups',
    '/ha/fencing': '/cluster/ha/fencing',
    '/mappings/pci': '/cluster/mapping/pci',
    '/mappings/usb': '/cluster/mapping/usb',
    '/mappings/dir': '/cluster/mapping/dir',
    '/mappings/cpu': '/cluster/qemu/custom-cpu-models',
};

export function NodesTabs({ current }: { current: string }) {
    const own = [
        { href: '/nodes/members', title: t('cluster') },
        { href: '/nodes/proof', title: cluster('proof') },
        { href: '/nodes/associates', title: cluster('associates') },
        { href: '/nodes/check', title: cluster('check'), folded: true },
    ];
    const ha = [
        { href: '/ha/status', title: places('ha'), apart: true },
        { href: '/ha/resources', title: places('haResources') },
        { href: '/ha/rules', title: places('haRules') },
        { href: '/ha/groups', title: places('haGroups') },
        { href: '/ha/fencing', title: places('haFencing') },
    ];
    const mapped = (['pci', 'usb', 'dir', 'cpu'] as const).map((kind) => ({
        href: `/mappings/${kind}`,
        title: mappings(kind),
        apart: kind === 'pci',
    }));
    const links = [
        ...(may('/', 'Sys.Audit') ? own : mayAnywhere('Sys.') ? own.slice(0, 1) : []),
        ...(mayAnywhere('Sys.Audit') ? ha : []),
        ...(mayAnywhere('Mapping.') ? mapped : []),
    ];
    if (links.length < 2) return null;
    return <FoldingTabs label={t('cluster')} links={links} probes={PROBES} current={current} />;
}
