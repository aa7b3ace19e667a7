// One task, with a log that follows it.
import { guestMenu } from '../../app/guest-actions';
import { findGuest } from '../../app/resources';
import { tasks } from '../../app/tasks';
import { placeOf } from '../../core/resource';
import { actionOfTask, outcomeOf, OVERRULED, parseUpid, type Task } from '../../core/task';
import { Button } from '../../ui/button';
import { Card, Empty, Facts, Head, Loaded } from '../../ui/parts';
import { describeTask, stopTask, TaskIcon, TaskResult } from '../../ui/tasks';
import { t as common } from '../../texts/common';
import { formatDuration, formatTime } from '../../words/format';
import { t } from '../../texts/tasks';
import type { PlaceProps } from '../places';
import { Log, useTaskLog, type Progress } from './task-log';

function TaskFacts({ task, progress }: { task: Task; progress: Progress }) {
    const guest = task.id ? findGuest(task.id) : undefined;
    return (
        <Card>
            <Facts
                facts={[
                    [t('result'), <TaskResult status={progress.exitstatus} warned={progress.warned} />],
                    [t('started'), formatTime(task.starttime)],
                    [t('duration'), progress.endtime && formatDuration(progress.endtime - task.starttime)],
                    [common('name'), guest && <a href={placeOf(guest)}>{guest.name}</a>],
                    [common('node'), <a href={`/node/${encodeURIComponent(task.node)}`}>{task.node}</a>],
                    [common('user'), task.user],
                    [common('id'), <code>{task.upid}</code>],
                ]}
            />
        </Card>
    );
}

/** Shows nothing if the action no longer fits the state of the guest. */
function Again({ task }: { task: Task }) {
    const guest = task.id ? findGuest(task.id) : undefined;
    const action = guest && guestMenu([guest]).find(({ name }) => name === actionOfTask(task.type));
    if (!action) return null;
    return (
        <Button icon="restart" refusal={action.refusal} onClick={action.run}>
            {t('again')}
        </Button>
    );
}

function FollowedTask({ task }: { task: Task }) {
    const progress = useTaskLog(task);
    const isOverruled = tasks.value.some((one) => one.upid === task.upid && one.status === OVERRULED);
    const status = isOverruled ? OVERRULED : progress.data?.exitstatus;
    return (
        <>
            <Head
                title={describeTask(task)}
                icon={progress.data && <TaskIcon status={status} warned={progress.data.warned} />}
            >
                {progress.data && !status && (
                    <Button icon="stop" kind="bad" onClick={() => stopTask(task)}>
                        {t('stopTask')}
                    </Button>
                )}
                {outcomeOf(status) === 'failed' && <Again task={task} />}
            </Head>
            <div class="page">
                <Loaded from={progress}>
                    {(data) => (
                        <>
                            <TaskFacts task={task} progress={{ ...data, exitstatus: status }} />
                            <Log {...data} />
                        </>
                    )}
                </Loaded>
            </div>
        </>
    );
}

export default function TaskPlace({ params }: PlaceProps) {
    const task = parseUpid(params.upid);
    return task ? <FollowedTask key={task.upid} task={task} /> : <Empty title={common('notFound')} />;
}
