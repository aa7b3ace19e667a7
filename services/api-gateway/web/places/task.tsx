// One task, with a log that follows it.
import './task.css';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { request, requestAnswer } from '../app/api';
import { guestMenu } from '../app/guest-actions';
import { findGuest } from '../app/resources';
import { markSeen } from '../app/tasks';
import { useLoad } from '../app/use-api';
import { placeOf } from '../core/resource';
import { actionOfTask, outcomeOf, parseUpid, type Task } from '../core/task';
import { Button, CopyButton } from '../ui/button';
import { Card, Empty, Facts, Head, Loaded } from '../ui/parts';
import { describeTask, stopTask, TaskIcon, TaskResult } from '../ui/tasks';
import { t as common } from '../words/common';
import { formatDuration, formatNumber, formatTime } from '../words/format';
import { t } from '../words/tasks';
import type { PlaceProps } from './places';

const MAX_LINES = 5000;
const FOLLOW_MS = 1000;

interface Progress {
    exitstatus?: string;
    endtime?: number;
    lines: string[];
    /** The number of lines before the first one that is kept. */
    skipped: number;
}

/** Reads the status before the log, so that the log of a finished task is complete. */
async function readProgress(task: Task, known: Progress): Promise<Progress> {
    const { node, upid } = task;
    const status = await request<Partial<Progress>>('GET /nodes/{node}/tasks/{upid}/status', { node, upid });
    // The last line is read again: it may have been incomplete, or the stand-in for an empty log.
    const kept = known.lines.slice(0, -1);
    const start = known.skipped + kept.length;
    const params = { node, upid, start, limit: MAX_LINES };
    const log = await requestAnswer<{ t: string }[]>('GET /nodes/{node}/tasks/{upid}/log', params);
    const total = log.total ?? 0;
    if (total > start + MAX_LINES) return readProgress(task, { lines: [], skipped: total - MAX_LINES / 2 });
    const lines = [...kept, ...log.data.map((line) => line.t)];
    const skipped = known.skipped + Math.max(0, lines.length - MAX_LINES);
    return {
        exitstatus: status.exitstatus,
        endtime: status.endtime,
        lines: lines.slice(-MAX_LINES),
        skipped,
    };
}

/** Stays at the end of the log, unless the user has scrolled up. */
function Log({ lines, skipped }: Progress) {
    const box = useRef<HTMLPreElement>(null);
    const atEnd = useRef(true);
    const text = lines.join('\n');
    useLayoutEffect(() => {
        if (atEnd.current) box.current!.scrollTop = box.current!.scrollHeight;
    }, [text]);
    const onScroll = () => {
        const { scrollHeight, scrollTop, clientHeight } = box.current!;
        atEnd.current = scrollHeight - scrollTop - clientHeight < 8;
    };
    return (
        <Card title={t('log')} action={<CopyButton text={text} />}>
            {skipped > 0 && <p class="muted">{t('cutLog', { count: formatNumber(lines.length) })}</p>}
            <pre class="task-log" tabIndex={0} ref={box} onScroll={onScroll}>
                {text || t('emptyLog')}
            </pre>
        </Card>
    );
}

function TaskFacts({ task, progress }: { task: Task; progress: Progress }) {
    const guest = task.id ? findGuest(task.id) : undefined;
    return (
        <Card>
            <Facts
                facts={[
                    [t('result'), <TaskResult status={progress.exitstatus} />],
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
    const known = useRef<Progress>({ lines: [], skipped: 0 });
    const [ended, setEnded] = useState(false);
    const read = async () => (known.current = await readProgress(task, known.current));
    const progress = useLoad(task.upid, read, ended ? 0 : FOLLOW_MS);
    const status = progress.data?.exitstatus;
    useEffect(() => {
        setEnded(Boolean(status));
        if (status) markSeen(task.upid);
    }, [status]);
    return (
        <>
            <Head title={describeTask(task)} icon={progress.data && <TaskIcon status={status} />}>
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
                            <TaskFacts task={task} progress={data} />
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
