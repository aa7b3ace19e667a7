// Backup jobs, test restores, their last runs, and the guests that no job covers.
import { call, request } from '../../app/api';
import { findGuest, poolTitle } from '../../app/resources';
import { lacks } from '../../app/rights';
import { query } from '../../app/router';
import { useCall } from '../../app/use-api';
import { isDisposable } from '../../core/fleet';
import { isGeneratedName } from '../../core/resource';
import { isOn, toText } from '../../core/schema';
import { placeOfTask } from '../../core/task';
import { useFresh, useFreshApi, type Row } from '../../forms/data';
import { labelOf } from '../../forms/schema';
import { Section, type RowAction } from '../../forms/section';
import { Subtabs } from '../../forms/subtabs';
import type { Api } from '../../gen/api';
import { Button } from '../../ui/button';
import { Icon } from '../../ui/icon';
import { Card, Loaded, Table, type Column } from '../../ui/parts';
import { t as forms } from '../../texts/forms';
import { t } from '../../texts/backup-jobs';
import { formatTime } from '../../words/format';
import { runJobNow, startedJobs } from './backup-job-run';
import type { PlaceProps } from '../places';
import { jobForm, proposedJob, selectionOfJob } from './backup-job-form';
import { BackupTabs } from './backup-tabs';

type Run = Api['GET /cluster/backup-info/runs']['out'][number];

const APIS = { jobs: '/cluster/backup', tests: '/cluster/jobs/restore-test' } as const;
const RUNS_MS = 3000;

const useRuns = () => useFresh('runs', () => call('GET /cluster/backup-info/runs', {}), RUNS_MS);
const hasFailed = (run: Run) => run.result === 'failed' || run.result === 'missed';

function RunState({ run }: { run: Run }) {
    const isIdle = run.status === 'idle';
    const text = t.known((isIdle ? run.result : run.status) ?? '');
    return (
        <span class="name">
            {isIdle && (
                <Icon
                    name={run.result === 'ok' ? 'check' : 'warning'}
                    tone={run.result === 'ok' ? 'ok' : 'bad'}
                />
            )}
            {run.upid && run.result !== 'missed' ? <a href={placeOfTask(run.upid)}>{text}</a> : text}
        </span>
    );
}

function selectionOf(job: Row): string {
    if (job.pool) return t('ofPool', { pool: poolTitle(toText(job.pool)) });
    if (job.exclude) return t('allExcept', { ids: toText(job.exclude) });
    return isOn(job.all) ? t('allGuests') : toText(job.vmid).replaceAll(',', ', ');
}

/** A job that the API has named is called by its comment, or by what it does. */
function nameOfJob(job: Row): string {
    if (!isGeneratedName(toText(job.id))) return toText(job.id);
    return toText(job.comment) || t('jobTo', { guests: selectionOf(job), storage: toText(job.storage) });
}

/** The names are unique among backup jobs and test restores. */
function useJobs(): Row[] {
    const read = (api: string) => request<Row[]>(`GET ${api}`).catch(() => []);
    return useFresh('jobs', async () => (await Promise.all(Object.values(APIS).map(read))).flat()).data ?? [];
}

/** The API shows property strings as objects, but accepts only text. */
function toFormValues(job: Row): Row {
    const text = (value: unknown) => {
        if (Array.isArray(value)) return value.join('\n');
        if (typeof value !== 'object' || value === null) return value;
        return Object.entries(value)
            .map(([key, part]) => `${key}=${toText(part)}`)
            .join(',');
    };
    const values = Object.entries(job).map(([name, value]) => [name, text(value)]);
    return { ...Object.fromEntries(values), selection: selectionOfJob(job) };
}

function Volumes({ id }: { id: string }) {
    return (
        <Loaded from={useCall('GET /cluster/backup/{id}/included_volumes', { id })}>
            {({ children = [] }) => (
                <Table
                    label={t('volumes')}
                    rows={children.flatMap((guest) => guest.children ?? [])}
                    empty={t('noVolumes')}
                    columns={[
                        { title: labelOf('volume'), cell: (row) => row.id },
                        { title: labelOf('backup'), cell: (row) => t(row.included ? 'included' : 'leftOut') },
                        { title: t('reason'), cell: (row) => row.reason },
                    ]}
                />
            )}
        </Loaded>
    );
}

function Jobs({ kind }: { kind: 'jobs' | 'tests' }) {
    const api = APIS[kind];
    const existing = {
        names: useJobs().map(({ id }) => toText(id)),
        jobs: useFreshApi<Row[]>(`GET ${APIS.jobs}`).data,
        storages: useFreshApi<Row[]>('GET /storage').data,
    };
    const runs = useRuns().data ?? [];
    const form = jobForm(kind);
    const lastRun = (job: Row) => {
        const own = runs.filter((run) => run.id === job.id);
        const run = own.find(({ status }) => status !== 'idle') ?? own.find(hasFailed) ?? own[0];
        return run && <RunState run={run} />;
    };
    const runNow: RowAction = {
        name: 'run',
        icon: 'play',
        label: t('runNow'),
        refusal: ({ id }) => lacks(`POST ${api}/{id}/run`, { id }),
        run: ({ id }) => void runJobNow(api, toText(id)),
    };
    const started = startedJobs.value;
    const runButton = (job: Row) => (
        <Button
            refusal={lacks(`POST ${api}/{id}/run`, job)}
            busy={started.includes(toText(job.id))}
            onClick={() => runNow.run?.(job)}
        >
            {runNow.label}
        </Button>
    );
    const nextRun = (job: Row) =>
        job['next-run'] && isOn(job.enabled) ? formatTime(Number(job['next-run'])) : t('notScheduled');
    return (
        <Section
            thing={kind === 'jobs' ? 'backupJob' : 'testRestore'}
            title={t(kind)}
            api={api}
            id="id"
            nameOf={nameOfJob}
            menuName={nameOfJob}
            columns={[
                { title: t('jobName'), cell: nameOfJob },
                { title: labelOf('schedule'), cell: (job) => forms.known(toText(job.schedule)) },
                { title: t('nextRun'), cell: nextRun, minor: true },
                { title: t('guests'), cell: selectionOf, minor: true },
                'storage',
                { title: t('lastRun'), cell: lastRun },
                { title: t('start'), cell: runButton, minor: true },
            ]}
            empty={t(kind === 'jobs' ? 'noJobs' : 'noTests')}
            add={{ ...form, initial: proposedJob(kind, query.value.get('for') ?? '', existing) }}
            edit={({ id }) => ({
                ...form,
                reread: async () => toFormValues(await request<Row>(`GET ${api}/{id}`, { id: toText(id) })),
            })}
            remove={() => ({ kept: [t('itsBackups')] })}
            actions={[
                runNow,
                {
                    name: 'volumes',
                    icon: 'storage',
                    label: t('volumes'),
                    applies: () => kind === 'jobs',
                    view: (job) => <Volumes id={toText(job.id)} />,
                },
            ]}
        />
    );
}

function Runs() {
    const jobs = useJobs();
    const columns: Column<Run>[] = [
        { title: t('job'), cell: (run) => nameOfJob(jobs.find(({ id }) => id === run.id) ?? run) },
        { title: labelOf('node'), cell: (run) => run.node },
        { title: t('lastRun'), cell: (run) => <RunState run={run} /> },
        { title: t('ended'), cell: (run) => run.endtime && formatTime(run.endtime), minor: true },
        { title: t('reason'), cell: (run) => run.message, minor: true },
    ];
    return (
        <div class="page">
            <Card>
                <Loaded from={useRuns()}>
                    {(rows) => <Table label={t('runs')} columns={columns} rows={rows} empty={t('noRuns')} />}
                </Loaded>
            </Card>
        </div>
    );
}

async function readUncovered(): Promise<Row[]> {
    const [rows, fleets] = await Promise.all([
        call('GET /cluster/backup-info/not-backed-up', {}),
        call('GET /cluster/fleets', {}).catch(() => []),
    ]);
    return rows.filter(({ vmid = 0 }) => !isDisposable(findGuest(vmid)?.owner, fleets));
}

function Uncovered() {
    return (
        <Section
            thing="uncovered"
            title={t('uncovered')}
            api="/cluster/backup-info/not-backed-up"
            id="vmid"
            read={readUncovered}
            columns={[
                'vmid',
                'name',
                { title: labelOf('node'), cell: (row) => findGuest(toText(row.vmid))?.node },
                { title: t('lacking'), cell: (row) => toText(row.volumes) || t('wholeGuest') },
            ]}
            link={(row) => `/guest/${toText(row.vmid)}`}
            empty={t('allCovered')}
        />
    );
}

const views = {
    jobs: () => <Jobs kind="jobs" />,
    runs: Runs,
    uncovered: Uncovered,
    tests: () => <Jobs kind="tests" />,
};

export default function BackupJobsPlace({ params }: PlaceProps) {
    const tabs = (['jobs', 'runs', 'uncovered', 'tests'] as const).map((name) => ({
        name,
        title: t(name),
        view: views[name],
    }));
    return (
        <Subtabs label={t('jobs')} base="/backup-jobs" tabs={tabs} current={params.tab} row={BackupTabs} />
    );
}
