// The third step of an import from Proxmox VE: its task, with progress and log.
import { taskProgress } from '../../app/task-progress';
import { tasks as recentTasks } from '../../app/tasks';
import { outcomeOf, placeOfTask, type Task } from '../../core/task';
import { Button } from '../../ui/button';
import { Note } from '../../ui/note';
import { Card, Loaded } from '../../ui/parts';
import { stopTask } from '../../ui/tasks';
import { t as common } from '../../texts/common';
import { t } from '../../texts/pve-import';
import { t as tasks } from '../../texts/tasks';
import { Log, useTaskLog } from '../activity/task-log';

function Running({ task }: { task: Task }) {
    const progress = taskProgress.value.get(task.upid);
    return (
        <Card
            title={t('import')}
            action={
                <Button kind="bad" icon="stop" onClick={() => stopTask(task)}>
                    {tasks('stopTask')}
                </Button>
            }
        >
            <progress aria-label={t('import')} {...(progress?.share && { value: progress.share })} />
            <p>{progress?.detail}</p>
            <p class="muted">{t('continues')}</p>
        </Card>
    );
}

function isCancelled({ starttime }: Task): boolean {
    const later = recentTasks.value.filter(
        (task) => task.starttime >= starttime && ['ok', 'warning'].includes(outcomeOf(task.status)),
    );
    return (
        later.filter(({ type }) => type === 'pvecancel' || type === 'pveconfirm').at(-1)?.type === 'pvecancel'
    );
}

export function ImportTask({ task }: { task: Task }) {
    const log = useTaskLog(task);
    const outcome = outcomeOf(log.data?.exitstatus);
    if (outcome === 'ok')
        return (
            <Note
                tone="info"
                text={t(isCancelled(task) ? 'cancelled' : 'ended')}
                cure={{ label: common('showLog'), href: placeOfTask(task.upid) }}
            />
        );
    return (
        <Loaded from={log}>
            {(data) => (
                <>
                    {outcome === 'running' && <Running task={task} />}
                    {outcome === 'warning' && <Note text={common('taskWarned', { label: t('import') })} />}
                    {outcome === 'failed' && <Note tone="bad" text={data.exitstatus} />}
                    <Log {...data} />
                </>
            )}
        </Loaded>
    );
}
