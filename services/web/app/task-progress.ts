// Follows the progress of the running tasks, for the foot.
import { computed, signal } from '@preact/signals';
import { progressOfLine, type Progress } from '../core/progress';
import { outcomeOf, type Task } from '../core/task';
import { call, requestAnswer } from './api';
import { noteTasks, tasks } from './tasks';

const POLL_MS = 1500;
const MAX_FOLLOWED = 6;
/** Sessions have no end, and the tasks of backup jobs and fleets report for their guests. */
const UNFOLLOWED = /proxy$|shell$|^(qm|vz)backup$|^backup|^fleetmember$/;

/** These tasks show in the foot before they report progress. */
export function isLongTask({ type }: Task): boolean {
    return /^bulk-|all$|^(drain|download|vzdump|cephsetup|cephreplaceosd|cephbulkrestart)$/.test(type);
}

export const followedTasks = computed(() =>
    tasks.value
        .filter(({ type, status }) => outcomeOf(status) === 'running' && !UNFOLLOWED.test(type))
        .sort((a, b) => Number(isLongTask(b)) - Number(isLongTask(a)))
        .slice(0, MAX_FOLLOWED),
);

/** By the id of the task. */
export const taskProgress = signal<ReadonlyMap<string, Progress | undefined>>(new Map());

async function readLastLine({ node, upid }: Task): Promise<string> {
    const read = (start: number) =>
        requestAnswer<{ t: string }[]>('GET /nodes/{node}/tasks/{upid}/log', { node, upid, start, limit: 1 });
    const first = await read(0);
    const total = first.total ?? 0;
    return (total > 1 ? await read(total - 1) : first).data[0]?.t ?? '';
}

async function readProgress(task: Task): Promise<Progress | undefined> {
    const answer = await call('GET /nodes/{node}/tasks/{upid}/status', { node: task.node, upid: task.upid });
    if (answer.exitstatus) return void noteTasks([{ ...task, status: answer.exitstatus }]);
    if (answer.progress !== undefined)
        return { share: answer.progress, detail: answer['progress-text'] ?? '' };
    return progressOfLine(await readLastLine(task));
}

async function readAll(): Promise<void> {
    const known = taskProgress.peek();
    const entries = followedTasks.peek().map(async (task) => {
        const progress = await readProgress(task).catch(() => undefined);
        return [task.upid, progress ?? known.get(task.upid)] as const;
    });
    if (entries.length || known.size) taskProgress.value = new Map(await Promise.all(entries));
}

/** Returns the function that stops it. */
export function followProgress(): () => void {
    let reading: Promise<unknown> | undefined;
    const timer = setInterval(() => {
        if (!document.hidden) reading ??= readAll().then(() => (reading = undefined));
    }, POLL_MS);
    return () => clearInterval(timer);
}
