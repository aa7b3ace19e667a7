// The tasks of a guest.
import { tasks } from '../app/tasks';
import { mergeTasks, placeOfTask, type Task } from '../core/task';
import { useFreshApi } from '../forms/data';
import { Card, Loaded, Table, type Column } from '../ui/parts';
import { describeTask, TaskResult } from '../ui/tasks';
import { t as common } from '../texts/common';
import { formatTime } from '../words/format';
import { t } from '../texts/guest';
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
                    rows={mergeTasks(rows, recent, limit)}
                    empty={t('noTasks')}
                />
            )}
        </Loaded>
    );
}

export default function GuestTasks({ guest }: GuestProps) {
    return (
        <div class="page">
            <Card>
                <GuestTaskList guest={guest} limit={200} />
            </Card>
        </div>
    );
}
