// The tasks of a guest.
import { isLimitedAt } from '../../app/sites';
import { tasks } from '../../app/tasks';
import { mergeTasks, placeOfTask, tasksOfPresentGuest, type Task } from '../../core/task';
import { useFreshApi } from '../../forms/data';
import { SubtabLinks } from '../../forms/subtabs';
import { Card, Loaded, Table, type Column } from '../../ui/parts';
import { describeTask, TaskResult } from '../../ui/tasks';
import { t as common } from '../../texts/common';
import { formatTime } from '../../words/format';
import { t } from '../../texts/guest';
import { t as places } from '../../texts/places';
import type { GuestProps } from './guest-tabs';

/** Joins the history on the guest's node with the recent tasks of the cluster, which are live. */
export function GuestTaskList({ guest: { node, vmid }, limit }: GuestProps & { limit: number }) {
    const history = useFreshApi<Task[]>('GET /nodes/{node}/tasks', { node, vmid, limit, source: 'all' });
    const recent = tasks.value.filter((task) => task.id === String(vmid));
    const columns: Column<Task>[] = [
        {
            title: t('task'),
            cell: (task) => <a href={placeOfTask(task.upid)}>{describeTask({ ...task, id: undefined })}</a>,
        },
        { title: t('started'), cell: (task) => formatTime(task.starttime) },
        { title: common('user'), cell: (task) => task.user, minor: true },
        { title: common('status'), cell: (task) => <TaskResult status={task.status} /> },
    ];
    return (
        <Loaded from={history}>
            {(rows) => (
                <Table
                    label={t('tasks')}
                    columns={columns}
                    rows={tasksOfPresentGuest(mergeTasks(rows, recent, limit))}
                    empty={t('noTasks')}
                />
            )}
        </Loaded>
    );
}

/** The second row of tabs, for the tasks and the changes. */
export function HistoryTabs({ guest: { vmid }, current }: GuestProps & { current: string }) {
    if (isLimitedAt()) return null;
    const links = [
        { href: `/guest/${vmid}/tasks`, title: t('tasks') },
        { href: `/guest/${vmid}/changes`, title: places('changes') },
    ];
    return <SubtabLinks label={t('tasks')} links={links} current={`/guest/${vmid}/${current}`} />;
}

export default function GuestTasks({ guest }: GuestProps) {
    return (
        <>
            <HistoryTabs guest={guest} current="tasks" />
            <div class="page">
                <Card>
                    <GuestTaskList guest={guest} limit={200} />
                </Card>
            </div>
        </>
    );
}
