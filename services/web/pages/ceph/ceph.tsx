// Ceph on the disks of the nodes. Without it, the place shows the setup.
import { may } from '../../app/rights';
import { useFreshApi } from '../../forms/data';
import { t as common } from '../../texts/common';
import { Empty, Head, Loaded, Tabs } from '../../ui/parts';
import { t } from '../../texts/ceph';
import { Daemons } from './ceph-daemons';
import { Osds } from './ceph-osds';
import { CephOverview } from './ceph-overview';
import { FileSystems, Pools } from './ceph-pools';
import { Log, Settings } from './ceph-settings';
import { Setup } from './ceph-setup';
import type { Overview } from './ceph-shared';
import type { PlaceProps } from '../places';
import './ceph.css';

const VIEWS = {
    overview: CephOverview,
    osds: Osds,
    mon: () => <Daemons kind="mon" />,
    mgr: () => <Daemons kind="mgr" />,
    pools: Pools,
    fs: FileSystems,
    mds: () => <Daemons kind="mds" />,
    settings: Settings,
    log: Log,
    setup: Setup,
};

function CephTabs({ current = 'overview' }: { current?: string }) {
    const names = Object.keys(VIEWS) as (keyof typeof VIEWS)[];
    const name = names.find((other) => other === current);
    const View = name && VIEWS[name];
    const tabs = names.map((tab) => ({ href: `/ceph/${tab}`, label: t.known(tab), current: tab === name }));
    return (
        <>
            <Tabs label={t('ceph')} tabs={tabs} />
            {View ? <View key={name} /> : <Empty title={common('notFound')} />}
        </>
    );
}

export default function Ceph({ params }: PlaceProps) {
    const back = may('GET /nodes/{node}/storage/{storage}/status') && (
        <a class="underlined" href="/storage">
            {common('storage')}
        </a>
    );
    return (
        <>
            <Head title={t('ceph')} detail={back} />
            <Loaded from={useFreshApi<Overview>('GET /cluster/ceph/overview')}>
                {({ health }) => (health === 'absent' ? <Setup /> : <CephTabs current={params.tab} />)}
            </Loaded>
        </>
    );
}
