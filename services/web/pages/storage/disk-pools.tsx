// The ZFS pools of a node, each with a drawing of its groups and disks.
import { request } from '../../app/api';
import { lacks } from '../../app/rights';
import { query } from '../../app/router';
import { splitList, toText, type Values } from '../../core/schema';
import { useFreshApi, type Row } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel, openPanel } from '../../forms/panel';
import { Section, type RowAction, type RowControls } from '../../forms/section';
import { Button } from '../../ui/button';
import { Icon } from '../../ui/icon';
import { Note } from '../../ui/note';
import { Card, Facts, Loaded, Meter } from '../../ui/parts';
import { BytesMeter } from '../../ui/usage';
import { t } from '../../texts/disks';
import { formatBytes, formatPercent, formatTime } from '../../words/format';
import { DISKS, byName, creation, diskInputs, removal } from './disk-forms';
import { kindOf } from './disk-groups';

const POOL = `${DISKS}/zfs/{name}`;
const STATUS_MS = 5000;

interface Member {
    name: string;
    state?: string;
    read?: number;
    write?: number;
    cksum?: number;
    msg: string;
    children?: Member[];
}

const errorsOf = ({ read = 0, write = 0, cksum = 0 }: Member) => read + write + cksum;

function toneOf(state?: string): string {
    if (state === undefined || ['ONLINE', 'AVAIL', 'INUSE'].includes(state)) return 'ok';
    return state === 'DEGRADED' ? 'warn' : 'bad';
}

function Disk({ pool, member }: { pool: string; member: Member }) {
    const { name, state = '', read = 0, write = 0, cksum = 0, msg } = member;
    const tone = errorsOf(member) > 0 && state === 'ONLINE' ? 'warn' : toneOf(state);
    const open = (action: string) => () => openPanel({ action, for: `${pool} ${name}` });
    return (
        <li class={`pool-disk pool-${tone}`}>
            <div>
                <Icon name="storage" /> {name.replace(/^\/dev\/(disk\/by-id\/)?|-part1$/g, '')}
            </div>
            <div class={tone}>{[t.known(state), msg].filter(Boolean).join(' · ')}</div>
            {errorsOf(member) > 0 && <div class="warn">{t('errors', { read, write, cksum })}</div>}
            <Button refusal={lacks(`POST ${POOL}/replace`)} onClick={open('replace')}>
                {t('replace')}
            </Button>
        </li>
    );
}

function Members({ pool, members }: { pool: string; members: Member[] }) {
    return (
        <ul class="pool-members">
            {members.map((member) =>
                member.children ? (
                    <li key={member.name} class={`pool-group pool-${toneOf(member.state)}`}>
                        <div>
                            <b>{t.known(member.name)}</b>{' '}
                            <span class={toneOf(member.state)}>{t.known(member.state ?? '')}</span>
                        </div>
                        <Members pool={pool} members={member.children} />
                    </li>
                ) : (
                    <Disk key={member.name} pool={pool} member={member} />
                ),
            )}
        </ul>
    );
}

function Pool({ node, row, controls }: { node: string; row: Row; controls: RowControls }) {
    const name = toText(row.name);
    const next = row['next-scrub'] ? ` · ${formatTime(Number(row['next-scrub']))}` : '';
    return (
        <Card title={name} action={controls.menu(row)}>
            <Loaded from={useFreshApi<Row>(`GET ${POOL}`, { node, name }, STATUS_MS)}>
                {(pool) => {
                    const [data, ...others] = pool.children as Member[];
                    const state = toText(pool.state);
                    const share = Number(pool.progress);
                    return (
                        <div class="stack">
                            {state !== 'ONLINE' && (
                                <Note tone="bad" text={`${toText(pool.status)} ${toText(pool.action)}`} />
                            )}
                            <Facts
                                facts={[
                                    [t('health'), <span class={toneOf(state)}>{t.known(state)}</span>],
                                    [
                                        t('space'),
                                        <BytesMeter used={Number(row.alloc)} total={Number(row.size)} />,
                                    ],
                                    [t('lastCheck'), toText(pool.expand ?? pool.scan)],
                                    [
                                        t('progress'),
                                        pool.progress !== undefined && (
                                            <Meter share={share}>{formatPercent(share)}</Meter>
                                        ),
                                    ],
                                    [
                                        t('schedule'),
                                        toText(row['scrub-schedule'] ?? t('debianSchedule')) + next,
                                    ],
                                    [t('damage'), toText(pool.errors).replace('No known data errors', '')],
                                ]}
                            />
                            <Members pool={name} members={[...(data?.children ?? []), ...others]} />
                        </div>
                    );
                }}
            </Loaded>
        </Card>
    );
}

/** Says how many disks a layout can lose. */
function describeLevel({ raidlevel = '', devices = '' }: Values) {
    const count = splitList(devices).length;
    if (raidlevel === 'single') return [{ text: t('noRedundancy') }];
    if (raidlevel === 'raid10') return [{ text: t('pairs'), tone: 'info' as const }];
    const spare = raidlevel === 'mirror' ? count - 1 : Number(raidlevel.replace(/\D/g, '') || 1);
    if (!raidlevel || count <= spare || spare < 1) return [];
    return [{ text: t('survives', { spare, usable: count - spare, count }), tone: 'info' as const }];
}

function AttachForm({ node, name }: { node: string; name: string }) {
    const canGrow = ({ name: member, depth }: Row) => depth === 1 && !toText(member).startsWith('draid');
    return (
        <Loaded from={useFreshApi<{ members: Row[] }>(`GET ${POOL}`, { node, name })}>
            {({ members }) => (
                <FormPanel
                    title={`${t('attach')} · ${name}`}
                    verb={t('attach')}
                    method={`POST ${POOL}/attach`}
                    fixed={{ node, name }}
                    controls={diskInputs(node).controls}
                    labels={{ ...diskInputs(node).labels, member: t('group') }}
                    choices={{ member: members.filter(canGrow).map((row) => toText(row.name)) }}
                    onClose={closePanel}
                />
            )}
        </Loaded>
    );
}

function ArcForm({ node }: { node: string }) {
    return (
        <Loaded from={useFreshApi<Row>(`GET ${DISKS}/zfs-arc`, { node })}>
            {(arc) => (
                <FormPanel
                    title={t('arc')}
                    method={`PUT ${DISKS}/zfs-arc`}
                    fixed={{ node }}
                    initial={{ max: toText(arc.max) }}
                    labels={{ max: t('arcLimit') }}
                    onClose={closePanel}
                >
                    <p>
                        {t('arcNow', {
                            size: formatBytes(Number(arc.size)),
                            limit: formatBytes(Number(arc.limit)),
                        })}
                    </p>
                </FormPanel>
            )}
        </Loaded>
    );
}

/** The panels that do not belong to a whole row. */
function panelOf(node: string) {
    const action = query.value.get('action');
    const [name, member] = (query.value.get('for') ?? '').split(' ');
    if (action === 'arc') return <ArcForm node={node} />;
    if (action === 'grow') return <AttachForm node={node} name={name} />;
    if (action !== 'replace') return undefined;
    return (
        <FormPanel
            title={`${t('replace')} · ${member}`}
            verb={t('replace')}
            method={`POST ${POOL}/replace`}
            fixed={{ node, name, member }}
            {...diskInputs(node)}
            onClose={closePanel}
        />
    );
}

function poolActions(node: string): RowAction[] {
    const fixed = (row: Row) => ({ node, ...byName(row) });
    const actions: RowAction[] = [
        {
            name: 'scrub',
            icon: 'check',
            label: t('scrub'),
            form: (row) => ({ method: `POST ${POOL}/scrub`, fixed: fixed(row) }),
        },
        {
            name: 'schedule',
            icon: 'edit',
            label: t('schedule'),
            form: (row) => ({
                method: `PUT ${POOL}`,
                fixed: fixed(row),
                initial: { 'scrub-schedule': toText(row['scrub-schedule'] ?? 'default') },
                suggestions: { 'scrub-schedule': ['default', 'monthly', 'sun 02:00'] },
                labels: { 'scrub-schedule': t('schedule') },
            }),
        },
        {
            name: 'attach',
            icon: 'plug',
            label: t('attach'),
            refusal: lacks(`POST ${POOL}/attach`, { node }),
            run: (row) => openPanel({ action: 'grow', for: toText(row.name) }),
        },
        {
            name: 'extend',
            icon: 'plus',
            label: t('extend'),
            note: t('extendNote'),
            form: (row) => ({
                method: `POST ${POOL}/extend`,
                fixed: fixed(row),
                wait: true,
                ...diskInputs(node),
            }),
        },
    ];
    return [...actions, removal(node, 'zfs', byName)];
}

const disksOf = (member: Member): string[] =>
    member.children?.length ? member.children.flatMap(disksOf) : [member.name];

/** The question before a removal names the disks. */
async function readPools(node: string): Promise<Row[]> {
    const addDisks = async (row: Row) => {
        const pool = await request<Member>(`GET ${POOL}`, { node, ...byName(row) }).catch(() => undefined);
        return { ...row, device: pool?.children?.flatMap(disksOf) };
    };
    return Promise.all((await request<Row[]>(`GET ${DISKS}/zfs`, { node })).map(addDisks));
}

export function Pools({ node }: { node: string }) {
    return (
        <Section
            {...kindOf(node, 'zfs')}
            read={() => readPools(node)}
            columns={['name']}
            layout={(rows, controls) =>
                rows.map((row) => <Pool key={toText(row.name)} node={node} row={row} controls={controls} />)
            }
            first={['name', 'raidlevel', 'devices', 'compression', 'add_storage']}
            add={{
                ...creation(node),
                notes: describeLevel,
                absent: (values) => (values.raidlevel?.startsWith('draid') ? [] : ['draid-config']),
            }}
            actions={poolActions(node)}
            panel={panelOf(node)}
        >
            <Button
                refusal={lacks(`PUT ${DISKS}/zfs-arc`, { node })}
                onClick={() => openPanel({ action: 'arc' })}
            >
                {t('arc')}
            </Button>
        </Section>
    );
}
