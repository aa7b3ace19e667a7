// The summary of the datacenter: load, trouble, nodes, busiest guests and last tasks.
import { figuresOf } from '../app/resources';
import { may } from '../app/rights';
import { tasks } from '../app/tasks';
import { useCall } from '../app/use-api';
import { sortResources } from '../core/filter';
import { findTrouble, totalUsage } from '../core/health';
import { isGuest, placeOf, stateOf, type Resource } from '../core/resource';
import { Icon } from '../ui/icon';
import { Card, Table, type Column } from '../ui/parts';
import { TaskTable } from '../ui/tasks';
import { BytesMeter, CpuMeter, Gauge, ResourceLink } from '../ui/usage';
import { t as common } from '../words/common';
import { t } from '../words/datacenter';

const SHOWN_ROWS = 6;

/** Shows guests or nodes with their load. */
export function LoadTable({ label, rows, empty }: { label: string; rows: Resource[]; empty?: string }) {
    const isUp = (row: Resource) => ['running', 'online'].includes(stateOf(row));
    const columns: Column<Resource>[] = [
        { title: common('name'), cell: (row) => <ResourceLink resource={row} /> },
        {
            title: common('cpu'),
            cell: (row) => (isUp(row) ? <CpuMeter resource={row} /> : common.known(stateOf(row))),
        },
        {
            title: common('memory'),
            cell: (row) => isUp(row) && <BytesMeter used={row.mem} total={row.maxmem} />,
            minor: true,
        },
    ];
    return <Table label={label} columns={columns} rows={rows} empty={empty} />;
}

export function busiestGuests(resources: Resource[]): Resource[] {
    const running = resources.filter((row) => isGuest(row) && row.status === 'running');
    return running.sort((a, b) => b.cpu * b.maxcpu - a.cpu * a.maxcpu).slice(0, SHOWN_ROWS);
}

function Finding({ address, text }: { address: string; text: string }) {
    return (
        <a class="name" href={address}>
            <Icon name="warning" tone="bad" />
            {text}
        </a>
    );
}

function Findings(props: { resources: Resource[]; general: string[]; jobs?: string[] }) {
    const { resources, general, jobs = [] } = props;
    const findings = findTrouble(resources);
    if (!findings.length && !general.length && !jobs.length) {
        return (
            <p class="name">
                <Icon name="check" tone="ok" />
                {t('allWell')}
            </p>
        );
    }
    return (
        <div class="stack">
            {general.map((text) => (
                <Finding address="/nodes" text={text} />
            ))}
            {jobs.map((text) => (
                <Finding address="/backup-jobs/runs" text={text} />
            ))}
            {findings.slice(0, SHOWN_ROWS).map(({ resource, trouble }) => (
                <Finding
                    address={placeOf(resource)}
                    text={t(trouble, { name: resource.name, node: resource.node })}
                />
            ))}
            {findings.length > SHOWN_ROWS && (
                <p class="muted">{t('further', { count: findings.length - SHOWN_ROWS })}</p>
            )}
        </div>
    );
}

/** Adds the quorum, the store's alarm and the backup jobs, which only auditors may read. */
function ClusterFindings({ resources }: { resources: Resource[] }) {
    const rows = useCall('GET /cluster/status', {}, 10_000).data ?? [];
    const cluster = rows.find((row) => row.type === 'cluster');
    const jobs = rows.flatMap(({ name = '', backup }) =>
        backup ? [t('backupTrouble', { node: name, jobs: backup })] : [],
    );
    const general = [cluster?.quorate === 0 && t('noQuorum'), cluster?.alarm].filter(Boolean) as string[];
    return <Findings resources={resources} general={general} jobs={jobs} />;
}

export default function Datacenter() {
    const resources = figuresOf('node', 'storage', 'qemu', 'lxc');
    const { cpu, memory, storage } = totalUsage(resources);
    const nodes = sortResources(
        resources.filter(({ type }) => type === 'node'),
        'name',
    );
    const more = (address: string, title: string) => (
        <a href={address} aria-label={`${common('more')}: ${title}`}>
            {common('more')}
        </a>
    );
    return (
        <div class="page">
            {cpu.total > 0 && (
                <Card>
                    <div class="gauges">
                        <Gauge title={common('cpu')} {...cpu} cores />
                        <Gauge title={common('memory')} {...memory} />
                        <Gauge title={common('storage')} {...storage} />
                    </div>
                </Card>
            )}
            <div class="cards">
                <Card title={t('attention')}>
                    {may('/', 'Sys.Audit') ? (
                        <ClusterFindings resources={resources} />
                    ) : (
                        <Findings resources={resources} general={[]} />
                    )}
                </Card>
                <Card title={common('nodes')} action={more('/nodes', common('nodes'))}>
                    <LoadTable label={common('nodes')} rows={nodes.slice(0, SHOWN_ROWS)} />
                </Card>
                <Card title={t('busiest')} action={more('/guests?sort=-cpu', common('guests'))}>
                    <LoadTable
                        label={t('busiest')}
                        rows={busiestGuests(resources)}
                        empty={t('noneRunning')}
                    />
                </Card>
                <Card title={t('lastTasks')} action={more('/tasks', common('tasks'))}>
                    <TaskTable tasks={tasks.value.slice(0, SHOWN_ROWS)} brief />
                </Card>
            </div>
        </div>
    );
}
