// Follows the log of a task, and shows it.
import './task.css';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { request, requestAnswer } from '../../app/api';
import { markSeen } from '../../app/tasks';
import { useLoad, type Loading } from '../../app/use-api';
import type { Task } from '../../core/task';
import { CopyButton } from '../../ui/button';
import { Card } from '../../ui/parts';
import { t } from '../../texts/tasks';

const MAX_LINES = 5000;
const FOLLOW_MS = 1000;

export interface Progress {
    exitstatus?: string;
    warned?: Task['warned'];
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
        warned: status.warned,
        endtime: status.endtime,
        lines: lines.slice(-MAX_LINES),
        skipped,
    };
}

/** Stays at the end of the log, unless the user has scrolled up. */
export function Log({ lines, skipped }: Progress) {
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
            {skipped > 0 && <p class="muted">{t('cutLog', { count: lines.length })}</p>}
            <pre class="task-log" tabIndex={0} ref={box} onScroll={onScroll}>
                {text || t('emptyLog')}
            </pre>
        </Card>
    );
}

/** Give the calling component the id of the task as its key. */
export function useTaskLog(task: Task): Loading<Progress> {
    const known = useRef<Progress>({ lines: [], skipped: 0 });
    const [ended, setEnded] = useState(false);
    const read = async () => (known.current = await readProgress(task, known.current));
    const progress = useLoad(task.upid, read, ended ? 0 : FOLLOW_MS);
    const status = progress.data?.exitstatus;
    useEffect(() => {
        setEnded(Boolean(status));
        if (status) markSeen(task.upid);
    }, [status]);
    return progress;
}
