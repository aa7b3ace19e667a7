// The second row of tabs in the nodes of the datacenter: the cluster, and the hardware that VMs may use.
import { may, mayAnywhere } from '../../app/rights';
import { isLocal } from '../../app/site';
import { hasSites } from '../../app/sites';
import { SubtabLinks } from '../../forms/subtabs';
import { t as cluster } from '../../texts/cluster';
import { t as mappings } from '../../texts/mappings';
import { t } from '../../texts/nodes';
import { t as places } from '../../texts/places';

export function NodesTabs({ current }: { current: string }) {
    const own = [
        { href: '/nodes/members', title: t('cluster') },
        { href: '/nodes/associates', title: cluster('associates') },
        { href: '/nodes/check', title: cluster('check') },
        { href: '/nodes/proof', title: cluster('proof') },
    ];
    const far = [{ href: '/sites', title: places('sites'), apart: true }];
    const mapped = (['pci', 'usb', 'dir', 'cpu'] as const).map((kind) => ({
        href: `/mappings/${kind}`,
        title: mappings(kind),
        apart: kind === 'pci',
    }));
    const links = [
        ...(may('/', 'Sys.Audit') ? own : mayAnywhere('Sys.') ? own.slice(0, 1) : []),
        ...(isLocal && (hasSites.value || may('/sites', 'Sys.Audit')) ? far : []),
        ...(mayAnywhere('Mapping.') ? mapped : []),
    ];
    return links.length > 1 ? <SubtabLinks label={t('cluster')} links={links} current={current} /> : null;
}
