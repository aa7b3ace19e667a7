// Finds the risks of a cluster. Each has the address of its cure.
import { isDisposable } from './fleet';
import { findTrouble, holdsBackups, type Trouble } from './health';
import { isGeneratedName, isGuest, placeOf, type Resource } from './resource';
import { placeOfTask } from './task';
import type { Api } from '../gen/api';
import { agentInMaintenance, failedReplications } from './wording';

export type RiskKind =
    | Trouble
    | 'noQuorum'
    | 'storeAlarm'
    | 'noWitness'
    | 'witnessDown'
    | 'disarmed'
    | 'maintenance'
    | 'noFailover'
    | 'ceph'
    | 'backupFailed'
    | 'backupMissed'
    | 'replicationFailed'
    | 'uncovered'
    | 'noBackupStorage';

export interface Risk {
    kind: RiskKind;
    /** The values for its sentence. */
    values: Record<string, string | number>;
    cure: string;
    /** Something is broken now. Otherwise a later failure would hurt. */
    urgent?: boolean;
}

/** A list is empty if the user may not read it. */
export interface ClusterFacts {
    status: Api['GET /cluster/status']['out'];
    ha: Api['GET /cluster/ha/status/current']['out'];
    runs: Api['GET /cluster/backup-info/runs']['out'];
    uncovered: Api['GET /cluster/backup-info/not-backed-up']['out'];
    ceph?: Api['GET /cluster/ceph/health']['out'];
    jobs?: Api['GET /cluster/backup']['out'];
    fleets?: Api['GET /cluster/fleets']['out'];
}

const NAMED_MAX = 3;
const PRESELECTED_MAX = 100;

export function sidOf(guest: Resource): string {
    return `${guest.type === 'qemu' ? 'vm' : 'ct'}:${guest.vmid}`;
}

export function isInMaintenance(row: ClusterFacts['ha'][number]): boolean {
    return row.type === 'lrm' && (row['node-state'] === 'maintenance' || agentInMaintenance(row.status));
}

function placeOfLargestGuests(node: string): string {
    return `/guests?q=node:${node}&sort=-mem`;
}

function cureOf(trouble: Trouble, resource: Resource): string {
    if (trouble === 'memoryFull') return placeOfLargestGuests(resource.node);
    if (trouble === 'storageDown') return `/storage?edit=${encodeURIComponent(resource.name)}`;
    if (trouble === 'haError') return `/ha/resources?action=why&for=${sidOf(resource)}`;
    return trouble === 'hung' ? `${placeOf(resource)}/console` : placeOf(resource);
}

function clusterRisks(resources: Resource[], { status, ha }: ClusterFacts): (Risk | false)[] {
    const cluster = status.find((row) => row.type === 'cluster') ?? {};
    const hasHa = resources.some((one) => isGuest(one) && one.hastate && one.hastate !== 'ignored');
    const isDisarmed = ha.some((row) => row['armed-state']?.startsWith('disarm'));
    const { alarm = '', witness } = cluster;
    return [
        cluster.quorate === 0 && { kind: 'noQuorum', values: {}, cure: '/nodes', urgent: true },
        alarm !== '' && { kind: 'storeAlarm', values: { alarm }, cure: '/nodes', urgent: true },
        hasHa &&
            cluster.nodes === 2 &&
            !witness && { kind: 'noWitness', values: {}, cure: '/nodes?action=witness' },
        !!witness &&
            cluster['witness-votes'] === 0 && { kind: 'witnessDown', values: { witness }, cure: '/nodes' },
        isDisarmed && { kind: 'disarmed', values: {}, cure: '/ha/status?action=arm' },
    ];
}

function haRisks(resources: Resource[], { ha }: ClusterFacts): Risk[] {
    const names = new Map(resources.filter(isGuest).map((guest) => [sidOf(guest), guest.name]));
    return ha.flatMap((row): Risk[] => {
        const { node = '', sid = '', 'no-failover': reason } = row;
        if (isInMaintenance(row))
            return [
                {
                    kind: 'maintenance',
                    values: { node },
                    cure: `/ha/status?action=endMaintenance&for=${node}`,
                },
            ];
        if (!reason || row.state === 'ignored') return [];
        const values = { name: names.get(sid) ?? sid, reason };
        return [{ kind: 'noFailover', values, cure: `/guest/${sid.slice(3)}?action=failover` }];
    });
}

/** Ceph's problems come in groups, and its overview explains them. The first is the worst. */
function cephRisk({ ceph: [first] = [] }: ClusterFacts): Risk | false {
    if (!first) return false;
    return {
        kind: 'ceph',
        values: { summary: first.summary ?? '' },
        cure: '/ceph',
        urgent: first.severity === 'error',
    };
}

function nameOfRun(id: string, jobs: ClusterFacts['jobs']): string {
    const job = isGeneratedName(id) && jobs?.find((each) => each.id === id);
    if (!job) return id;
    return job.comment || `(${[job.storage, job.schedule].filter(Boolean).join(', ')})`;
}

function jobRisks({ status, runs, jobs }: ClusterFacts): Risk[] {
    const backups = runs.flatMap(({ id = '', node = '', result, upid }): Risk[] => {
        if (result !== 'failed' && result !== 'missed') return [];
        const cure = result === 'failed' && upid ? placeOfTask(upid) : '/backup-jobs/runs';
        return [
            {
                kind: result === 'failed' ? 'backupFailed' : 'backupMissed',
                values: { id: nameOfRun(id, jobs), node },
                cure,
                urgent: true,
            },
        ];
    });
    const replications = status.flatMap(({ name: node = '', backup = '' }) =>
        failedReplications(backup).map((id): Risk => ({
            kind: 'replicationFailed',
            values: { id, node },
            cure: `/replication?action=log&for=${id}`,
            urgent: true,
        })),
    );
    return [...backups, ...replications];
}

function coverageRisk(resources: Resource[], { uncovered, jobs = [], fleets }: ClusterFacts): Risk | false {
    const ids = new Set(uncovered.filter(({ volumes }) => !volumes).map(({ vmid }) => vmid));
    const guests = resources.filter(
        (one) =>
            isGuest(one) &&
            !one.template &&
            one.lock !== 'standby' &&
            ids.has(one.vmid) &&
            !isDisposable(one.owner, fleets),
    );
    if (guests.length === 0) return false;
    const named = guests.slice(0, NAMED_MAX).map(({ name }) => name);
    const values = {
        count: guests.length,
        names: [...named, ...(guests.length > NAMED_MAX ? ['…'] : [])].join(', '),
    };
    if (!resources.some(holdsBackups))
        return { kind: 'noBackupStorage', values, cure: '/storage?add=1&for=backup' };
    // The first job takes all guests, so that it also covers the next one.
    const chosen =
        jobs.length === 0 || guests.length > PRESELECTED_MAX
            ? ''
            : `&for=${guests.map(({ vmid }) => vmid).join(',')}`;
    return { kind: 'uncovered', values, cure: `/backup-jobs/jobs?add=1${chosen}` };
}

/** Tells whether a warning of the nodes already says the same. */
export function isWarnedOf({ kind, values }: Risk, warnings: Api['GET /cluster/warnings']['out']): boolean {
    const ids = warnings.map(({ id }) => id);
    if (kind === 'memoryFull') return ids.includes(`memory/${values.node}`);
    if (kind === 'storageDown') return ids.includes(`storage/${values.node}/${values.name}@inactive`);
    if (kind === 'ioError') return ids.includes(`guest/${values.node}/${values.vmid}`);
    if (kind === 'storageFull' || kind === 'noRoom')
        return (
            ids.includes(`storage/${values.name}`) || ids.includes(`storage/${values.node}/${values.name}`)
        );
    return (kind === 'noWitness' || kind === 'witnessDown') && ids.includes('quorum');
}

/** The place where the user can act on a warning. */
export function placeOfWarning({
    kind = '',
    node,
    values = [],
}: Api['GET /cluster/warnings']['out'][number]): string {
    if (kind === 'memory' && node) return placeOfLargestGuests(node);
    if (kind === 'guest') return `/guest/${values[0]}`;
    if (kind === 'fleet') return `/fleets/${values[0]}`;
    const tab = {
        certificate: 'certificates',
        clock: 'system',
        disk: 'disks',
        firewall: 'firewall',
        hostname: 'system',
        repository: 'repositories',
        service: 'services',
        store: 'backup-stores',
        updates: 'repositories',
    }[kind];
    if (tab && node) return `/node/${node}/${tab}`;
    if (node && ['check', 'kvm', 'limit', 'package'].includes(kind)) return `/node/${node}`;
    return (
        {
            backup: '/backup-jobs/jobs',
            notification: '/notifications/deliveries',
            storage: '/storage',
            site: '/sites',
            recovery: '/recovery',
            watchdog: '/ha/status',
        }[kind] ?? '/nodes'
    );
}

/** The urgent risks come first. */
export function findRisks(resources: Resource[], facts: ClusterFacts): Risk[] {
    const troubles = findTrouble(resources).map(({ resource, trouble }) => ({
        kind: trouble,
        values: { name: resource.name, node: resource.node, vmid: resource.vmid },
        cure: cureOf(trouble, resource),
        urgent: !trouble.endsWith('Full'),
    }));
    const all = [
        ...clusterRisks(resources, facts),
        ...troubles,
        cephRisk(facts),
        ...jobRisks(facts),
        coverageRisk(resources, facts),
        ...haRisks(resources, facts),
    ].filter((risk) => risk !== false);
    return [...all.filter(({ urgent }) => urgent), ...all.filter(({ urgent }) => !urgent)];
}
