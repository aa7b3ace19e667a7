// The record of changes: who changed which setting, with a button to undo it.
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { call, requestAnswer } from '../../app/api';
import { placeOfSaved, readDeletedGuests } from '../../app/deleted-guests';
import { findGuest } from '../../app/resources';
import { lacks, may } from '../../app/rights';
import { useLoad } from '../../app/use-api';
import { isUnpluggable } from '../../core/guest/guest-config';
import { differingParts } from '../../core/property';
import type { Params } from '../../core/request';
import { isOn } from '../../core/schema';
import { parseUpid, placeOfTask } from '../../core/task';
import { formatValue } from '../../forms/answer';
import { runChange, useFresh } from '../../forms/data';
import { labelOf, schemaOf } from '../../forms/schema';
import type { Api, Method } from '../../gen/api';
import { Button } from '../../ui/button';
import { confirm } from '../../ui/dialog';
import { Menu } from '../../ui/menu';
import { Note } from '../../ui/note';
import { Card, Loaded } from '../../ui/parts';
import { bound, previewedRequest } from '../../ui/preview';
import { describeTask } from '../../ui/tasks';
import { t as backups } from '../../texts/all-backups';
import { t } from '../../texts/changes';
import { t as common } from '../../texts/common';
import { formatTime } from '../../words/format';
import { requestUndo, UNDO } from './undo';
import './changes.css';

type Row = Api['GET /cluster/changes']['out'][number];
type Difference = NonNullable<Row['difference']>[number] & { key: string };
type Entry = Omit<Row, 'difference'> & { id: string; time: number; difference?: Difference[] };

export interface ChangeFilter {
    /** Such as "guest/100". */
    object?: string;
    /** Kinds of objects, separated by commas. */
    kind?: string;
    user?: string;
    /** Only the changes of the firewall rule with this id. */
    rule?: string;
}

const PAGE_ENTRIES = 50;
const MOST_ENTRIES = 5000;
/** The bin notes the beginning of a deletion, and the record of changes its end. */
const DELETION_SECONDS = 600;
const FIRST_DIFFERENCES = 6;
const METHODS_WITH_SWITCHES = [
    'PUT /nodes/{node}/qemu/{vmid}/config',
    'PUT /nodes/{node}/lxc/{vmid}/config',
    'PUT /nodes/{node}/qemu/{vmid}/firewall/options',
    'PUT /cluster/backup/{id}',
    'PUT /storage/{storage}',
];
const REVERSED: Record<string, Row['action']> = { create: 'delete', delete: 'create' };
const MASK = '**********';
const PLACES: Record<string, string> = {
    guest: '/guest',
    node: '/node',
    storage: '/storage',
    pool: '/pools',
    fleet: '/fleets',
};

/** Splits "guest/100" at its first slash. */
function split(text = ''): [string, string] {
    const [, kind = '', name = ''] = /^([^/]*)\/?(.*)$/s.exec(text) ?? [];
    return [kind, name];
}

const isRule = (one: Difference) => one['old-pos'] !== undefined || one['new-pos'] !== undefined;
const isSnapshotName = (one: Difference) => one.key === 'snapshot';
const isUndone = (one: Difference) => !one.key.startsWith('unused');
const isMove = (one: Difference) => isRule(one) && one.before === one.after;

function ObjectName({ entry }: { entry: Entry }) {
    const [kind, name] = split(entry.object);
    const guest = kind === 'guest' && !entry.deleted ? findGuest(name) : undefined;
    const own = { datacenter: '', firewall: '', permission: `/${name}` }[kind] ?? name;
    const text = `${t.known(`kind-${kind}`)} ${guest ? `${name} (${guest.name})` : own}`;
    if (!PLACES[kind] || entry.deleted) return <b>{text}</b>;
    return (
        <a href={`${PLACES[kind]}/${encodeURIComponent(name)}/changes`}>
            <b>{text}</b>
        </a>
    );
}

function titleOf({ object, part, action, task, difference = [] }: Entry): string {
    if (!part && action === 'create' && parseUpid(task)?.type === 'binrestore') return t('broughtBack');
    if (split(object)[0] === 'bin') return t(action === 'create' ? 'binEntered' : 'binLeft');
    const [kind, name] = split(part);
    const snapshot = difference.find(isSnapshotName);
    if (snapshot) return t(snapshot.after ? 'snapshotTaken' : 'snapshotDeleted', { name });
    if (kind === 'snapshot') return t('snapshotPart', { name });
    if (kind !== 'firewall') return t.known(`action-${action}`);
    const [section, set] = split(name);
    return set ? t('ipsetPart', { name: set }) : t.known(`part-${section}`);
}

function keyOf(one: Difference): string {
    if (isRule(one)) return t('rule', { pos: one['old-pos'] ?? one['new-pos'] ?? 0 });
    const [kind, member] = split(one.key);
    if (member && t.has(`kind-${kind}`)) return `${t.known(`kind-${kind}`)} ${member}`;
    return t.has(`key-${one.key}`) ? t.known(`key-${one.key}`) : labelOf(one.key);
}

function isSwitch(key: string): boolean {
    return METHODS_WITH_SWITCHES.some((method) => schemaOf(method).fields[key]?.type === 'boolean');
}

/** A value without words stands as the file has it. `template` is a switch in a guest, but an id in a fleet. */
function valueOf(one: Difference, value: string): ComponentChildren {
    if (one.hidden && value === MASK) return t('hidden');
    if (isRule(one) && value.startsWith('|'))
        return (
            <>
                <code>{value.slice(1)}</code> {t('disabledRule')}
            </>
        );
    if (isSwitch(one.key) && !(Number(value) > 1)) return common(isOn(value) ? 'yes' : 'no');
    const words = t.has(`value-${value}`) ? t.known(`value-${value}`) : formatValue(one.key, value);
    return words === value ? <code>{value}</code> : words;
}

/** A new or a deleted object has only one side. */
function Values({ one, action }: { one: Difference; action?: string }) {
    if (isMove(one)) {
        const positions = { from: one['old-pos'] ?? 0, to: one['new-pos'] ?? 0 };
        return (
            <>
                {valueOf(one, one.after ?? '')} {t('moved', positions)}
            </>
        );
    }
    const unset = <span class="muted">{t('unset')}</span>;
    const [old, now] = differingParts(one.before, one.after);
    const before = old === undefined ? unset : <del title={one.before}>{valueOf(one, old)}</del>;
    const after = now === undefined ? unset : <ins title={one.after}>{valueOf(one, now)}</ins>;
    if (action !== 'change') return action === 'create' ? after : before;
    return (
        <>
            {before} → {after}
        </>
    );
}

function Differences({ entry }: { entry: Entry }) {
    const [isOpen, setOpen] = useState(false);
    const all = (entry.difference ?? []).filter((one) => !isSnapshotName(one));
    const shown = isOpen || all.length <= FIRST_DIFFERENCES + 1 ? all : all.slice(0, FIRST_DIFFERENCES);
    return (
        <>
            {shown.length > 0 && (
                <dl>
                    {shown.map((one) => (
                        <div key={one.key}>
                            <dt title={one.key}>{keyOf(one)}</dt>
                            <dd>
                                <Values one={one} action={entry.action} />
                            </dd>
                        </div>
                    ))}
                </dl>
            )}
            {shown.length < all.length && (
                <button type="button" class="link" onClick={() => setOpen(true)}>
                    {t('moreSettings', { count: all.length - shown.length })}
                </button>
            )}
            {entry.truncated ? <p class="muted">{t('truncated')}</p> : null}
        </>
    );
}

function Author({ entry }: { entry: Entry }) {
    const task = parseUpid(entry.task);
    const way = entry.via === 'config-fs' && t('inFolder', { node: entry.node ?? '' });
    const who = entry.user ?? t(entry.via ? 'noUser' : 'unknownUser');
    return (
        <small class="muted">
            {[formatTime(entry.time), who, way].filter(Boolean).join(' · ')}
            {task && (
                <>
                    {' · '}
                    <a class="underlined" href={placeOfTask(task.upid)}>
                        {describeTask({ ...task, id: undefined })}
                    </a>
                </>
            )}
        </small>
    );
}

/** Links the deletion of a guest to its way back, if it has one. */
function WayBack({ entry }: { entry: Entry }) {
    const { data = [] } = useLoad(entry.id, readDeletedGuests);
    const distance = ({ deleted = 0 }) => Math.abs(deleted - entry.time);
    const [row] = data
        .filter((one) => `guest/${one.vmid}` === entry.object && distance(one) < DELETION_SECONDS)
        .sort((a, b) => distance(a) - distance(b));
    return row ? (
        <a class="btn" href={placeOfSaved(row)}>
            {backups('bringBackMore')}
        </a>
    ) : null;
}

function plugsRunningGuest({ object, part, difference = [] }: Entry): boolean {
    const [kind, name] = split(object);
    const guest = kind === 'guest' && !part ? findGuest(Number(name)) : undefined;
    if (!guest || guest.status === 'stopped') return false;
    return difference.some(
        ({ key, before, after }) => !before !== !after && isUnpluggable(guest.type, { [key]: 'set' }, key),
    );
}

/** An undo needs the permission of the method that would make the same change. */
function undoRefusal({ object, part, action, difference = [] }: Entry): string | undefined {
    const [kind, name] = split(object);
    const isFirewall = split(part)[0] === 'firewall';
    const settings = Object.fromEntries(difference.map(({ key, before, after }) => [key, before ?? after]));
    const calls: Partial<Record<string, [Method, Params?]>> = {
        guest: isFirewall
            ? ['PUT /nodes/{node}/qemu/{vmid}/firewall/options', { vmid: name }]
            : action !== 'change'
              ? ['DELETE /nodes/{node}/qemu/{vmid}', action === 'create' ? { vmid: name } : {}]
              : [
                    `PUT /nodes/{node}/${findGuest(name)?.type ?? 'qemu'}/{vmid}/config`,
                    { ...settings, vmid: name },
                ],
        node: ['PUT /nodes/{node}/firewall/options', { node: name }],
        vnet: ['PUT /cluster/sdn/vnets/{vnet}/firewall/options', { vnet: name }],
        firewall: ['PUT /cluster/firewall/options'],
        'security-group': ['PUT /cluster/firewall/groups/{group}/{pos}'],
        job: ['PUT /cluster/backup/{id}'],
        replication: ['PUT /cluster/replication/{id}', { id: name }],
        storage: ['PUT /storage/{storage}'],
        'metric-server': ['PUT /cluster/metrics/server/{id}'],
        permission: ['PUT /access/acl', { path: `/${name}` }],
        datacenter: ['PUT /cluster/options'],
        realm: ['PUT /access/domains/{realm}', { realm: name }],
        'ha-resource': ['PUT /cluster/ha/resources/{sid}', { sid: name }],
        'ha-rule': ['PUT /cluster/ha/rules/{rule}'],
        'pci-mapping': ['PUT /cluster/mapping/pci/{id}', { id: name }],
        'usb-mapping': ['PUT /cluster/mapping/usb/{id}', { id: name }],
        'dir-mapping': ['PUT /cluster/mapping/dir/{id}', { id: name }],
        zone: ['PUT /cluster/sdn/zones/{zone}', { zone: name }],
        bin: ['POST /cluster/bin/{entry}/restore', { owned: 1 }],
        user: ['PUT /access/users/{userid}', { userid: name }],
        group: ['PUT /access/groups/{groupid}', { groupid: name }],
        role: ['PUT /access/roles/{roleid}'],
        pool: ['PUT /pools', { poolid: name }],
        fleet: ['PUT /cluster/fleets/{fleet}', { fleet: name }],
    };
    return calls[kind] && lacks(...calls[kind]);
}

/** `undoable` speaks only of a single change of settings. The undo of a whole action can do more. */
function offersUndo({ undoable, call, object, part, action, blanked, deleted }: Entry): boolean {
    const [kind] = split(object);
    if (undoable) return true;
    if (!call || part || blanked || (deleted && action !== 'delete')) return false;
    if (kind === 'bin') return action === 'create';
    return kind === 'guest' ? action !== 'change' : ['user', 'group', 'role', 'pool', 'fleet'].includes(kind);
}

/** Takes back the whole action that the entry is a part of. */
async function undo(entry: Entry): Promise<void> {
    const action = REVERSED[entry.action ?? ''] ?? entry.action;
    const params = { id: entry.call ?? entry.id };
    const preview = previewedRequest(UNDO, params, t('undoVerb'));
    const fields = (
        <>
            {entry.undoable ? (
                <div class="change">
                    <ObjectName entry={{ ...entry, deleted: 1 }} />
                    <Differences
                        entry={{
                            ...entry,
                            action,
                            difference: entry.difference?.filter(isUndone).map(reverse),
                        }}
                    />
                </div>
            ) : null}
            {preview.fields}
        </>
    );
    const question = {
        title: t('undoQuestion'),
        verb: t('undoVerb'),
        text: plugsRunningGuest(entry) ? `${t('undoText')} ${t('undoPlugs')}` : t('undoText'),
        harmless: Boolean(entry.undoable) && !plugsRunningGuest(entry) && action !== 'delete',
    };
    if (await confirm({ ...question, ...preview, fields }))
        await runChange(t('undo'), requestUndo({ ...params, ...bound(preview) }));
}

async function blank({ id }: Entry): Promise<void> {
    if (!(await confirm({ title: `${t('blank')}?`, verb: t('blank'), text: t('blankText') }))) return;
    await runChange(t('blank'), call('POST /cluster/changes/{id}/blank', { id }));
}

function reverse(one: Difference): Difference {
    return {
        ...one,
        before: one.after,
        after: one.before,
        'old-pos': one['new-pos'],
        'new-pos': one['old-pos'],
    };
}

/**
 * Returns the ids of the entries whose undo the server refuses: a newer entry has one of their settings, or
 * follows the creation or removal of their object.
 */
function findOutdated(entries: Entry[]): Set<string> {
    const seen = new Set<string>();
    const outdated = new Set<string>();
    for (const { id, object, part, action, difference = [] } of entries) {
        const keys = difference.filter(isUndone).map(({ key }) => JSON.stringify([object, part, key]));
        const whole = JSON.stringify([object, part]);
        if ((action === 'change' ? keys : [whole]).some((key) => seen.has(key))) outdated.add(id);
        for (const key of [whole, ...keys]) seen.add(key);
    }
    return outdated;
}

function Change({
    entry,
    namesObject,
    isOutdated,
}: {
    entry: Entry;
    namesObject: boolean;
    isOutdated: boolean;
}) {
    if (entry.action === 'gap') {
        const until = formatTime(entry.time);
        return (
            <Note
                text={
                    entry.since
                        ? t('gap', { since: formatTime(entry.since), until })
                        : t('firstGap', { until })
                }
            />
        );
    }
    return (
        <>
            <header>
                <div class="grow">
                    <div>
                        {namesObject && <ObjectName entry={entry} />}
                        {namesObject ? ` · ${titleOf(entry)}` : <b>{titleOf(entry)}</b>}{' '}
                        {entry.deleted && entry.action !== 'delete' ? (
                            <span class="tag">{t('deletedSince')}</span>
                        ) : null}{' '}
                        {entry.undoes ? (
                            <span class="tag">{t(entry.redoes ? 'isRedo' : 'isUndo')}</span>
                        ) : null}{' '}
                        {entry.blanked ? <span class="tag">{t('blanked')}</span> : null}
                    </div>
                    <Author entry={entry} />
                </div>
                {entry.action === 'delete' && !entry.part && split(entry.object)[0] === 'guest' && (
                    <WayBack entry={entry} />
                )}
                {offersUndo(entry) ? (
                    <Button
                        icon="undo"
                        refusal={undoRefusal(entry) ?? (isOutdated ? t('outdated') : undefined)}
                        onClick={() => void undo(entry)}
                    >
                        {t('undo')}
                    </Button>
                ) : null}
                {!entry.blanked && entry.difference?.length && may('POST /cluster/changes/{id}/blank') ? (
                    <Menu
                        label={common('more')}
                        kind="plain"
                        items={() => [
                            {
                                icon: 'trash',
                                label: t('blank'),
                                destroys: true,
                                run: () => void blank(entry),
                            },
                        ]}
                    />
                ) : null}
            </header>
            <Differences entry={entry} />
        </>
    );
}

export function ChangeList({ rule, ...filter }: ChangeFilter) {
    const [limit, setLimit] = useState(rule ? 10 * PAGE_ENTRIES : PAGE_ENTRIES);
    const params = { ...filter, limit };
    const list = useFresh(JSON.stringify(filter), () =>
        requestAnswer<Entry[]>('GET /cluster/changes', params),
    );
    const isWanted = (entry: Entry) =>
        !rule || entry.action === 'gap' || entry.difference?.some(({ key }) => key === rule);
    const outdated = findOutdated(list.data?.data ?? []);
    const showOlder = () => {
        setLimit(Math.min(2 * limit, MOST_ENTRIES));
        list.reload();
    };
    return (
        <Loaded from={list}>
            {({ data: entries, warnings = [] }) => (
                <div class="changes">
                    {warnings.map((text) => (
                        <Note key={text} text={text} />
                    ))}
                    {!entries.some(isWanted) && <p class="muted">{t('empty')}</p>}
                    <ol aria-label={t('title')}>
                        {entries.filter(isWanted).map((entry) => (
                            <li key={entry.id} class="change">
                                <Change
                                    entry={entry}
                                    namesObject={!filter.object}
                                    isOutdated={outdated.has(entry.id)}
                                />
                            </li>
                        ))}
                    </ol>
                    {entries.length >= limit && limit < MOST_ENTRIES && (
                        <Button onClick={showOlder}>{t('older')}</Button>
                    )}
                </div>
            )}
        </Loaded>
    );
}

/** The list as the content of a tab. */
export default function ChangesTab(filter: ChangeFilter) {
    return (
        <div class="page">
            <Card>
                <ChangeList key={JSON.stringify(filter)} {...filter} />
            </Card>
        </div>
    );
}
