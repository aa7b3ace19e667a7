// Shows tasks.
import { request } from '../app/api';
import { say } from '../app/messages';
import { findGuest } from '../app/resources';
import { others } from '../app/sites';
import { markOverruled, outcomeOf, placeOfTask, type Task } from '../core/task';
import { t as common } from '../texts/common';
import { formatDuration, formatTime } from '../words/format';
import { t } from '../texts/tasks';
import { confirm } from './dialog';
import { Icon, Spinner } from './icon';
import { notifyError } from './notices';
import { Table, type Column } from './parts';

/** Returns a name such as "Start · web (100)". */
export function describeTask({ site, type, id, formerName }: Task): string {
    const action = type.endsWith('-cleanup') ? 'cleanup' : type.replace(/^(qm|vz)(?!igrate|dump)/, '');
    const name = [type, action].map(t.known).find((text) => text !== type && text !== action) ?? type;
    const guest =
        id && (site ? (others.get(`${site}:qemu/${id}`) ?? others.get(`${site}:lxc/${id}`)) : findGuest(id));
    const object = [site, id].filter(Boolean).join('/');
    const title = formerName ?? (guest && guest.name);
    return object ? `${name} · ${title ? `${title} (${object})` : object}` : name;
}

export async function stopTask(task: Task): Promise<void> {
    const title = t('stopQuestion', { task: describeTask(task) });
    const onlyFollows = /^(fleet(?!member)|kube(create|scale))/.test(task.type);
    if (!(await confirm({ title, text: t(onlyFollows ? 'stopFollowing' : 'stopLoss'), verb: t('stopTask') })))
        return;
    await request('DELETE /nodes/{node}/tasks/{upid}', { node: task.node, upid: task.upid }).catch(
        notifyError,
    );
}

export function TaskIcon({ status, warned }: Pick<Task, 'status' | 'warned'>) {
    const outcome = outcomeOf(status, warned);
    if (outcome === 'running') return <Spinner />;
    if (outcome === 'ok') return <Icon name="check" tone="ok" />;
    if (outcome === 'overruled') return <Icon name="stop" tone="off" />;
    return <Icon name="warning" tone={outcome === 'failed' ? 'bad' : 'warn'} />;
}

export function TaskLink({ task }: { task: Task }) {
    return (
        <a class="name" href={placeOfTask(task.upid, task.site)}>
            <TaskIcon status={task.status} warned={task.warned} />
            <span class="ellipsis">{describeTask(task)}</span>
        </a>
    );
}

export function TaskResult({ status, warned }: Pick<Task, 'status' | 'warned'>) {
    const outcome = outcomeOf(status, warned);
    const tone = { running: 'muted', ok: 'ok', warning: 'warn', overruled: 'muted', failed: 'bad' }[outcome];
    if (outcome === 'overruled') return <span class={`result ${tone}`}>{t('overruled')}</span>;
    const text = warned && status === 'OK' ? t('okWithWarnings') : say(status ?? '');
    return <span class={`result ${tone}`}>{outcome === 'running' ? common('running') : text}</span>;
}

export function TaskTable({ tasks, brief }: { tasks: Task[]; brief?: boolean }) {
    const duration = (task: Task) => (task.endtime ? formatDuration(task.endtime - task.starttime) : '');
    const details: Column<Task>[] = [
        { title: t('duration'), cell: duration, minor: true },
        { title: common('node'), cell: (task) => task.node, minor: true },
        { title: common('user'), cell: (task) => task.user, minor: true },
    ];
    const columns: Column<Task>[] = [
        { title: t('task'), cell: (task) => <TaskLink task={task} /> },
        { title: t('started'), cell: (task) => formatTime(task.starttime) },
        ...(brief ? [] : details),
        {
            title: t('result'),
            cell: (task) => <TaskResult status={task.status} warned={task.warned} />,
            minor: true,
        },
    ];
    return (
        <Table label={common('tasks')} columns={columns} rows={markOverruled(tasks)} empty={t('noTasks')} />
    );
}
