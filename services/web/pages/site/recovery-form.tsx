// Creates or changes a recovery plan. Guests, tags and pools are those of the other site.
import { call } from '../../app/api';
import { findGuest, resourcesOf } from '../../app/resources';
import { go } from '../../app/router';
import { hasSites, othersOf, sites } from '../../app/sites';
import { useLoad, useLookups } from '../../app/use-api';
import type { Choice } from '../../core/choice';
import { GROUP_NAMES, joinGroups, spreadGroups } from '../../core/recovery';
import { splitTags, type Resource } from '../../core/resource';
import { isOn, splitList, toValues, type Values } from '../../core/schema';
import { LOCAL } from '../../core/site';
import { storageType } from '../../core/storage-types';
import { FormPage, type FormGroup } from '../../forms/form';
import { Pairs } from '../../forms/pairs';
import { Parameter } from '../../forms/parameter';
import type { FormSpec, FormState } from '../../forms/use-form';
import { t as common } from '../../texts/common';
import { planTexts, t } from '../../texts/recovery';
import { t as things } from '../../texts/things';
import { Loaded } from '../../ui/parts';
import type { PlaceProps } from '../places';
import { Groups } from './recovery-groups';
import { SchedulePreview } from '../backup/schedule-preview';

const ID_STEP = 1000;

const distinct = (names: string[]) => [...new Set(names)].filter(Boolean).sort();

function resourcesAt(site: string, ...types: string[]): Resource[] {
    return site === LOCAL ? resourcesOf(...types) : othersOf(...types).filter((one) => one.site === site);
}

function storagesAt(site: string, content: RegExp): string[] {
    return distinct(
        resourcesAt(site, 'storage').flatMap((one) => (content.test(one.content ?? '') ? one.name : [])),
    );
}

function onlineNodes(site: string): string[] {
    return resourcesAt(site, 'node').flatMap(({ node, status }) => (status === 'online' ? node : []));
}

/** The key is "SITE NODE". */
async function readBridges(key: string): Promise<string[]> {
    const [site, node] = key.split(' ');
    const rows = node ? await call('GET /nodes/{node}/network', { node, type: 'any_bridge' }, { site }) : [];
    return distinct(rows.map(({ iface = '' }) => iface));
}

async function readSyncJobs(node: string): Promise<string[]> {
    const stores = await call('GET /nodes/{node}/backup-stores', { node });
    const lists = stores.map(async ({ store = '' }) => {
        const jobs = await call('GET /nodes/{node}/backup-stores/{store}/sync', { node, store });
        return jobs.filter(({ direction }) => direction !== 'push').map(({ id }) => `${node}/${store}/${id}`);
    });
    return (await Promise.all(lists)).flat();
}

function offersOf(site: string): Record<string, Choice[]> {
    const guests = resourcesAt(site, 'qemu', 'lxc').sort((a, b) => a.vmid - b.vmid);
    return {
        guests: guests.map(({ vmid, name }) => ({ value: String(vmid), label: `${name} (${vmid})` })),
        tag: distinct(guests.flatMap(({ tags }) => splitTags(tags))),
        pool: distinct(resourcesAt(site, 'pool', 'qemu', 'lxc').map(({ pool }) => pool)),
    };
}

/** Only for a new plan: after a move, the guests with these ids are the plan's own. */
function idNote({ site, guests = '', tag, pool, 'id-offset': offset }: Values, set: FormState['set']) {
    const named = splitList(guests).map(Number);
    const ids = resourcesAt(site, 'qemu', 'lxc')
        .filter(
            (one) =>
                named.includes(one.vmid) || splitTags(one.tags).includes(tag) || (pool && one.pool === pool),
        )
        .map(({ vmid }) => vmid);
    const takenWith = (step: number) => ids.map((id) => id + step).filter(findGuest);
    const taken = takenWith(Number(offset) || 0);
    if (!taken.length) return undefined;
    let free = ID_STEP;
    while (takenWith(free).length) free += ID_STEP;
    const cure = { label: t('useOffset', { offset: free }), run: () => set('id-offset', String(free)) };
    return { text: t('idsTaken', { ids: taken.join(', ') }), cure };
}

/** Guests that were ticked before the user chose another site. */
function strayNote({ site, guests = '' }: Values, set: FormState['set']) {
    const known = new Set(resourcesAt(site, 'qemu', 'lxc').map(({ vmid }) => String(vmid)));
    const stray = splitList(guests).filter((id) => !known.has(id));
    if (!known.size || !stray.length) return undefined;
    const rest = splitList(guests).filter((id) => known.has(id));
    const cure = { label: t('leaveOut'), run: () => set('guests', rest.join(',')) };
    return { text: t('strayIds', { site, ids: stray.join(', ') }), cure };
}

function creation(): FormSpec {
    const stores = resourcesOf('storage').filter(
        ({ plugintype }) => storageType(plugintype).kind === 'backup_server',
    );
    return {
        method: 'POST /cluster/recovery',
        title: things('planNew'),
        verb: common('create'),
        done: ({ plan }) => things('planAdded', { name: plan }),
        initial: {
            site: sites.value.at(0)?.site ?? '',
            storage: stores.at(0)?.name ?? 'mirror',
            setup: stores.length ? '' : '1',
        },
        needed: () => ['plan', 'site', 'storage'],
        notes: (values, set) => [
            !hasSites.value && {
                text: t('noSite'),
                blocks: true,
                cure: { label: things('siteNew'), href: '/sites?add=1' },
            },
            isOn(values.setup) && { text: t('keepKey') },
            idNote(values, set),
            strayNote(values, set),
        ],
    };
}

function change(current: Values): FormSpec {
    const { plan } = current;
    return {
        method: 'PUT /cluster/recovery/{plan}',
        title: `${common('edit')} · ${plan}`,
        fixed: { plan },
        current: { ...current, order: joinGroups(current) },
        reread: () => call('GET /cluster/recovery/{plan}', { plan }),
    };
}

function advancedGroups(names: string[]): FormGroup[] {
    const mapped = ['id-offset', 'storage-map', 'bridge-map', 'pool-map'];
    return [
        { title: t('mappings'), names: mapped },
        { title: t('plan'), names: names.filter((name) => !mapped.includes(name)) },
    ];
}

function PlanForm({ current }: { current?: Values }) {
    const bridges = useLookups(readBridges);
    const syncJobs = useLookups(readSyncJobs);
    const bridgesAt = (site: string) => bridges(`${site} ${onlineNodes(site).at(0) ?? ''}`)?.data ?? [];
    const disksAt = (site: string) => storagesAt(site, /images|rootdir/);
    const groups = [
        { title: t('plan'), names: ['plan', 'site', 'storage', ...(current ? [] : ['setup'])] },
        { title: common('guests'), names: ['guests', 'tag', 'pool'] },
        { title: t('order'), names: ['order'] },
        ...(current ? [{ title: t('readiness'), names: ['schedule'] }] : []),
    ];
    return (
        <FormPage
            {...(current ? change(current) : creation())}
            {...planTexts()}
            groups={groups}
            advancedGroups={advancedGroups}
            extra={{ order: { type: 'string' } }}
            toRequest={(values) => ({ ...values, ...spreadGroups(values.order ?? '') })}
            errorsAt={Object.fromEntries(GROUP_NAMES.map((name) => [name, 'order']))}
            choices={{ site: sites.value.map(({ site }) => site) }}
            suggestions={({ site }) => ({
                ...offersOf(site),
                storage: storagesAt(LOCAL, /backup/),
                'source-storage': storagesAt(site, /backup/),
                sync: onlineNodes(LOCAL).flatMap((node) => syncJobs(node)?.data ?? []),
            })}
            effective={({ storage }) => ({ 'source-storage': storage, schedule: t('byHand') })}
            controls={{
                order: (input, { site }) => <Groups {...input} offers={offersOf(site)} />,
                'storage-map': (input, { site }) => (
                    <Pairs {...input} sources={disksAt(site)} targets={disksAt(LOCAL)} />
                ),
                'bridge-map': (input, { site }) => (
                    <Pairs {...input} sources={bridgesAt(site)} targets={bridgesAt(LOCAL)} />
                ),
                schedule: (input) => (
                    <div>
                        <Parameter {...input} />
                        <SchedulePreview schedule={input.value} />
                    </div>
                ),
            }}
            onDone={(_, { plan }) => go(`/recovery/${plan}`)}
            onCancel={() => go(current ? `/recovery/${current.plan}` : '/recovery')}
        />
    );
}

function PlanEditor({ plan }: { plan: string }) {
    const row = useLoad(plan, () => call('GET /cluster/recovery/{plan}', { plan }));
    return <Loaded from={row}>{(found) => <PlanForm current={toValues(found)} />}</Loaded>;
}

export default function RecoveryForm({ params: { plan } }: PlaceProps) {
    return plan ? <PlanEditor plan={plan} /> : <PlanForm />;
}
