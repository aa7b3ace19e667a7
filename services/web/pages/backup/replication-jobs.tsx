// The replication jobs of the datacenter, a node or a guest, with their status.
import { call, request } from '../../app/api';
import { say } from '../../app/messages';
import { findGuest, resourcesOf } from '../../app/resources';
import { useLookups } from '../../app/use-api';
import { toText } from '../../core/schema';
import { nodeNames } from '../../forms/choices';
import { useFreshApi, type Row } from '../../forms/data';
import { Section, type RowAction } from '../../forms/section';
import type { FormSpec } from '../../forms/use-form';
import { t as ha } from '../../texts/ha';
import { Loaded } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { formatTime } from '../../words/format';
import { t } from '../../texts/replication';
import { t as sections } from '../../texts/sections';
import { proposeJobId, replicateNow } from './replication-run';

const JOB = '/nodes/{node}/replication/{id}';
const LOG_REFRESH_MS = 2000;

interface Scope {
    node?: string;
    vmid?: number;
}

const sourceOf = (row: Row) => findGuest(toText(row.guest))?.node ?? toText(row.source);
const addressOf = (row: Row) => ({ node: sourceOf(row), id: toText(row.id) });
const timeOf = (seconds: unknown) => (seconds ? formatTime(Number(seconds)) : '');

/** A node that does not answer adds no status, but its jobs are still listed. */
async function readJobs({ node, vmid }: Scope): Promise<Row[]> {
    const jobs = (await request<Row[]>('GET /cluster/replication')).filter(
        (job) => (!vmid || job.guest === vmid) && (!node || sourceOf(job) === node || job.target === node),
    );
    const readStatus = (source: string) =>
        request<Row[]>('GET /nodes/{node}/replication', { node: source }).catch((): Row[] => []);
    const statuses = (await Promise.all([...new Set(jobs.map(sourceOf))].map(readStatus))).flat();
    return jobs.map((job) => statuses.find((status) => status.id === job.id) ?? job);
}

function State({ row }: { row: Row }) {
    const state = t.known(toText(row.state) || 'unknown');
    if (row.error) return <span class="bad">{`${state}: ${toText(row.error)}`}</span>;
    return <span class={row.state === 'ok' ? 'ok' : 'muted'}>{state}</span>;
}

function Log({ row }: { row: Row }) {
    const log = useFreshApi<Row[]>(`GET ${JOB}/log`, addressOf(row), LOG_REFRESH_MS);
    return (
        <Loaded from={log}>
            {(lines) =>
                lines.length === 0 ? (
                    <p class="muted">{t('noLog')}</p>
                ) : (
                    lines.map((line) => <p key={toText(line.n)}>{toText(line.t)}</p>)
                )
            }
        </Loaded>
    );
}

function actions(): RowAction[] {
    return [
        {
            name: 'run',
            icon: 'play',
            label: t('runNow'),
            form: (row) => ({
                method: `POST ${JOB}/schedule_now`,
                fixed: addressOf(row),
                send: () => replicateNow(addressOf(row)),
            }),
        },
        { name: 'log', icon: 'list', label: t('log'), view: (row) => <Log row={row} /> },
        {
            name: 'recover',
            icon: 'move',
            label: t('recover'),
            note: t('recoverNote'),
            form: (row) => ({
                method: `POST ${JOB}/recover`,
                fixed: { node: toText(row.target), id: toText(row.id) },
            }),
        },
    ];
}

async function readObstacle(vmid: string): Promise<string | undefined> {
    const guest = findGuest(vmid);
    return (
        guest &&
        (await call('GET /nodes/{node}/replication-check', { node: guest.node, vmid: guest.vmid })).obstacle
    );
}

function newJob(
    vmid: number | undefined,
    obstacleOf: (vmid: string) => string | undefined,
): Partial<FormSpec> {
    const guests = resourcesOf('qemu', 'lxc').filter((guest) => !guest.template);
    const targetsOf = (guest = String(vmid)) => nodeNames().filter((node) => node !== findGuest(guest)?.node);
    const cure = { label: common('nodes'), href: '/nodes' };
    return {
        extra: vmid ? {} : { guest: { type: 'string', required: true } },
        hide: ['id', 'type', 'source', 'remove_job'],
        labels: { guest: sections('guest') },
        help: { target: '', schedule: '' },
        initial: ({ guest }) => ({ target: targetsOf(guest)[0] ?? '', schedule: '*/15' }),
        choices: ({ guest }) => ({
            guest: guests.map(({ vmid: id, name }) => ({ value: String(id), label: `${name} (${id})` })),
            target: targetsOf(guest),
        }),
        errorsAt: { id: vmid ? 'target' : 'guest' },
        notes: ({ guest = String(vmid) }) => {
            if (nodeNames().length < 2) return [{ text: t('needsNode'), cure, blocks: true }];
            const reason = obstacleOf(guest);
            const disks = { label: ha('showDisks'), href: `/guest/${guest}/hardware` };
            return [
                reason !== undefined && {
                    text: ha('cannotReplicate', { reason: say(reason) }),
                    cure: disks,
                    blocks: true,
                },
            ];
        },
        toRequest: (values) => ({
            ...values,
            id: proposeJobId(values.guest ?? String(vmid ?? ''), values.target ?? ''),
        }),
    };
}

export function ReplicationJobs({ node, vmid }: Scope) {
    const obstacles = useLookups(readObstacle);
    return (
        <Section
            thing="replicationJob"
            key={`${node} ${vmid}`}
            title={t('replication')}
            api="/cluster/replication"
            id="id"
            read={() => readJobs({ node, vmid })}
            facts={() => ({ vmid })}
            columns={[
                'id',
                { title: t('state'), cell: (row) => <State row={row} /> },
                { title: t('direction'), cell: (row) => `${sourceOf(row)} → ${toText(row.target)}` },
                { title: t('lastSync'), cell: (row) => timeOf(row.last_sync), minor: true },
                { title: t('nextSync'), cell: (row) => timeOf(row.next_sync), minor: true },
                'schedule',
                'comment',
            ]}
            first={['guest', 'target', 'schedule', 'rate', 'comment', 'disable']}
            empty={t('noJobs')}
            add={newJob(vmid, (guest) => obstacles(guest)?.data)}
            edit={() => ({ hide: ['source', 'remove_job'] })}
            remove={() => ({ previewed: true, kept: [t('keptGuest')] })}
            actions={actions()}
        />
    );
}
