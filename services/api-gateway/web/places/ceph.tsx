// Ceph on the disks of the nodes. Without it, the place shows the setup.
import { useFreshApi } from '../forms/data';
import { Subtabs } from '../forms/subtabs';
import { Loaded } from '../ui/parts';
import { t } from '../texts/ceph';
import { Daemons } from './ceph-daemons';
import { Osds } from './ceph-osds';
import { CephOverview } from './ceph-overview';
import { FileSystems, Pools } from './ceph-pools';
import { Log, Settings } from './ceph-settings';
import { Setup } from './ceph-setup';
import type { Overview } from './ceph-shared';
import type { PlaceProps } from './places';
import { StorageTabs } from './storage-tabs';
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

function CephViews({ params }: PlaceProps) {
    const names = [
        'overview',
        'osds',
        'mon',
        'mgr',
        'pools',
        'fs',
        'mds',
        'settings',
        'log',
        'setup',
    ] as const;
    const tabs = names.map((name) => ({ name, view: VIEWS[name], title: t.known(name) }));
    return (
        <Loaded from={useFreshApi<Overview>('GET /cluster/ceph/overview')}>
            {({ health }) =>
                health === 'absent' ? (
                    <Setup />
                ) : (
                    <Subtabs label={t('ceph')} base="/ceph" tabs={tabs} current={params.tab} />
                )
            }
        </Loaded>
    );
}

export default function Ceph({ params }: PlaceProps) {
    return (
        <>
            <StorageTabs current="/ceph" />
            <CephViews params={params} />
        </>
    );
}
