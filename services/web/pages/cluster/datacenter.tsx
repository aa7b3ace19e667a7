// The summary of the datacenter: load, trouble, nodes, busiest guests and last tasks.
import { figuresOf } from '../../app/resources';
import { isLocal } from '../../app/site';
import { hasSites } from '../../app/sites';
import { allTasks } from '../../app/tasks';
import { sortResources } from '../../core/filter';
import { totalUsage } from '../../core/health';
import { isGuest, stateOf, type Resource } from '../../core/resource';
import { lazy } from '../../ui/lazy';
import { NewGuestLink } from '../../ui/new-guest-link';
import { Note } from '../../ui/note';
import { Card, Table, type Column } from '../../ui/parts';
import { TaskTable } from '../../ui/tasks';
import { BytesMeter, CpuMeter, Gauge, ResourceLink } from '../../ui/usage';
import { t as common } from '../../texts/common';
import { t } from '../../texts/datacenter';
import { t as links } from '../../texts/pve-links';
import { Risks } from './datacenter-risks';
import { offersImport, PVE_PLACE, PveLink } from '../import/pve-links';

const SHOWN_ROWS = 6;
const SitesCard = lazy(() => import('../site/sites-card'));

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

export default function Datacenter() {
    const resources = figuresOf('node', 'storage', 'qemu', 'lxc');
    const { cpu, memory, storage, backups } = totalUsage(resources);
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
            {offersImport() && !resources.some(isGuest) && (
                <Note tone="info" text={links('empty')}>
                    <NewGuestLink />
                    <PveLink />
                </Note>
            )}
            {cpu.total > 0 && (
                <Card>
                    <div class="gauges">
                        <Gauge title={common('cpu')} {...cpu} cores />
                        <Gauge title={common('memory')} {...memory} />
                        {storage.total > 0 && <Gauge title={t('guestSpace')} {...storage} />}
                        {backups.total > 0 && <Gauge title={t('backupSpace')} {...backups} />}
                    </div>
                </Card>
            )}
            <Risks resources={resources} />
            {isLocal && hasSites.value && <SitesCard />}
            <div class="cards">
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
            </div>
            <Card title={t('lastTasks')} action={more('/tasks', common('tasks'))}>
                <TaskTable tasks={allTasks.value.slice(0, SHOWN_ROWS)} brief />
            </Card>
            {offersImport() && (
                <p>
                    <a href={PVE_PLACE}>{links('both')}</a>
                </p>
            )}
        </div>
    );
}
