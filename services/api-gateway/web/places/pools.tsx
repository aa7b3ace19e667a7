// The pools, and the members of one.
import { call } from '../app/api';
import { completeRow, placeOf, type ResourceRow } from '../core/resource';
import { toText } from '../core/schema';
import type { Row } from '../forms/data';
import { labelOf } from '../forms/schema';
import { Section } from '../forms/section';
import { Subtabs } from '../forms/subtabs';
import { limitInputs, t as limitWords } from '../texts/pool-limits';
import { t } from '../texts/sections';
import { useMemo } from 'preact/hooks';
import { Permissions } from './access-permissions';
import { AccessTabs } from './access-tabs';
import type { PlaceProps } from './places';
import { PoolLimits } from './pool-limits';

const placeOfPool = (poolid: string) => `/pools/${encodeURIComponent(poolid)}`;

// The id of a nested pool contains a slash, so the calls name the pool in a parameter.
async function readPool(poolid: string) {
    return (await call('GET /pools', { poolid }))[0] ?? {};
}

function Members({ poolid }: { poolid: string }) {
    const resource = (row: Row) => completeRow(row as ResourceRow);
    const removal = (row: Row) => ({
        title: t('removeMember', { name: resource(row).name, pool: poolid }),
        verb: t('remove'),
        lost: [],
        call: () => {
            const member =
                row.type === 'storage' ? { storage: toText(row.storage) } : { vms: toText(row.vmid) };
            return call('PUT /pools', { poolid, ...member, delete: 1 });
        },
    });
    return (
        <Section
            title={poolid}
            api="/pools"
            id="id"
            params={{ poolid }}
            read={async () => (await readPool(poolid)).members ?? []}
            columns={[{ title: labelOf('name'), cell: (row) => resource(row).name }, 'type', 'vmid', 'node']}
            link={(row) => placeOf(resource(row))}
            needs={[`/pool/${poolid}`, 'Pool.Allocate']}
            empty={t('noMembers')}
            add={{ method: 'PUT /pools', only: ['vms', 'storage', 'allow-move'] }}
            edit={() => false}
            remove={removal}
        />
    );
}

function Pool({ poolid, tab }: { poolid: string; tab?: string }) {
    const [members, permissions, limits] = useMemo(
        () => [
            () => <Members poolid={poolid} />,
            () => <Permissions path={`/pool/${poolid}`} />,
            () => <PoolLimits poolid={poolid} />,
        ],
        [poolid],
    );
    const tabs = [
        { name: 'members', title: t('membersOf', { pool: poolid }), view: members },
        { name: 'permissions', title: t('permissions'), view: permissions },
        { name: 'limits', title: limitWords('limits'), view: limits },
    ];
    return <Subtabs label={poolid} base={placeOfPool(poolid)} tabs={tabs} current={tab} />;
}

function PoolList() {
    return (
        <Section
            title={t('pools')}
            api="/pools"
            item="/pools"
            id="poolid"
            columns={['poolid', 'comment']}
            first={['poolid', 'comment']}
            link={(row) => placeOfPool(toText(row.poolid))}
            empty={t('noPools')}
            add={{ suggestions: { poolid: [] }, labels: limitInputs().labels }}
            edit={(row) => ({ only: ['comment'], reread: () => readPool(toText(row.poolid)) })}
            remove={() => ({ lost: [t('lostPermissions')] })}
        />
    );
}

export default function Pools({ params }: PlaceProps) {
    if (params.pool) return <Pool poolid={params.pool} tab={params.tab} />;
    return (
        <>
            <AccessTabs current="/pools" />
            <PoolList />
        </>
    );
}
