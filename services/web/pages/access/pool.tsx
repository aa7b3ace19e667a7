// One pool: its members, permissions and limits.
import { call } from '../../app/api';
import { poolTitle } from '../../app/resources';
import type { Params } from '../../core/request';
import { completeRow, placeOf, type ResourceRow } from '../../core/resource';
import { toText } from '../../core/schema';
import type { Row } from '../../forms/data';
import { labelOf } from '../../forms/schema';
import { Section } from '../../forms/section';
import type { Method } from '../../gen/api';
import { t as common } from '../../texts/common';
import { t as places } from '../../texts/places';
import { t as limitWords } from '../../texts/pool-limits';
import { t } from '../../texts/sections';
import { Empty, Head, Tabs } from '../../ui/parts';
import { Permissions } from './access-permissions';
import ChangesTab from '../activity/changes-list';
import type { PlaceProps } from '../places';
import { PoolLimits } from './pool-limits';

export const placeOfPool = (poolid: string) => `/pools/${encodeURIComponent(poolid)}`;

// The id of a nested pool contains a slash, so the calls name the pool in a parameter.
export async function readPool(poolid: string) {
    return (await call('GET /pools', { poolid }))[0] ?? {};
}

function Members({ poolid }: { poolid: string }) {
    const resource = (row: Row) => completeRow(row as ResourceRow);
    const removal = (row: Row) => ({
        title: t('removeMember', { name: resource(row).name, pool: poolTitle(poolid) }),
        verb: t('remove'),
        lost: [],
        calls: ['PUT /pools', { poolid }] as [Method, Params],
        call: () => {
            const member =
                row.type === 'storage' ? { storage: toText(row.storage) } : { vms: toText(row.vmid) };
            return call('PUT /pools', { poolid, ...member, delete: 1 });
        },
    });
    return (
        <Section
            thing="member"
            title={poolTitle(poolid)}
            api="/pools"
            id="id"
            params={{ poolid }}
            read={async () => (await readPool(poolid)).members ?? []}
            columns={[{ title: labelOf('name'), cell: (row) => resource(row).name }, 'type', 'vmid', 'node']}
            link={(row) => placeOf(resource(row))}
            empty={t('noMembers')}
            add={{ method: 'PUT /pools', only: ['vms', 'storage', 'allow-move'] }}
            edit={() => false}
            remove={removal}
        />
    );
}

export default function Pool({ params: { pool: poolid, tab = 'members' } }: PlaceProps) {
    const views = [
        { name: 'members', label: t('members'), view: <Members poolid={poolid} /> },
        { name: 'permissions', label: t('permissions'), view: <Permissions path={`/pool/${poolid}`} /> },
        { name: 'limits', label: limitWords('limits'), view: <PoolLimits poolid={poolid} /> },
        { name: 'changes', label: places('changes'), view: <ChangesTab object={`pool/${poolid}`} /> },
    ];
    const tabs = views.map(({ name, label }) => ({
        href: `${placeOfPool(poolid)}/${name}`,
        label,
        current: name === tab,
    }));
    return (
        <>
            <Head
                title={poolTitle(poolid)}
                detail={
                    <a class="underlined" href="/pools">
                        {t('pools')}
                    </a>
                }
            />
            <Tabs label={poolTitle(poolid)} tabs={tabs} />
            {views.find(({ name }) => name === tab)?.view ?? <Empty title={common('notFound')} />}
        </>
    );
}
