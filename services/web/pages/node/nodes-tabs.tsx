// The second row of tabs in the nodes of the datacenter: the cluster, high availability, and the hardware that VMs may use.
import { may, seesNodes } from '../../app/rights';
import { FoldingTabs, isListed } from '../../forms/subtabs';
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
        needs:
            kind === 'cpu'
                ? ('GET /cluster/qemu/custom-cpu-models/{cputype}' as const)
                : (`GET /cluster/mapping/${kind}/{id}` as const),
    }));
    const links = [
        ...(may('GET /cluster/status') ? own : seesNodes() ? own.slice(0, 1) : []),
        ...(may('GET /cluster/ha/status/current') ? ha : []),
        ...mapped,
    ];
    if (links.filter(isListed).length < 2) return null;
    return <FoldingTabs label={t('cluster')} links={links} probes={PROBES} current={current} />;
}
