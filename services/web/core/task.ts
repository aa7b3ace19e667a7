// Tasks as the API lists them.
import { atSite } from './site';
import { endsWithWarnings } from './wording';

export interface Task {
    /** The name of its guest, which is in the bin now. */
    formerName?: string;
    upid: string;
    /** Set only if it runs at another site than the page shows. */
    site?: string;
    node: string;
    type: string;
    id?: string;
    user: string;
    starttime: number;
    endtime?: number;
    /** "OK", "WARNINGS: N" or the error. A running task has none. */
    status?: string;
    /** The log has warnings. The status may still be "OK". */
    warned?: boolean | number;
}

export type Outcome = 'running' | 'ok' | 'warning' | 'overruled' | 'failed';

/** The status that the page gives a shutdown which a stop has ended. */
export const OVERRULED = 'OVERRULED';

export function outcomeOf(status: string | undefined, warned?: Task['warned']): Outcome {
    if (!status || status.toLowerCase() === 'running') return 'running';
    if (status === 'OK') return warned ? 'warning' : 'ok';
    if (status === OVERRULED) return 'overruled';
    return endsWithWarnings(status) ? 'warning' : 'failed';
}

/** Returns what the id of a task tells about it, or null if the value is no such id. */
export function parseUpid(upid: unknown): Task | null {
    if (typeof upid !== 'string') return null;
    const [mark, node, , , start, type, id, user] = upid.split(':');
    if (mark !== 'UPID' || user === undefined || !/^[0-9a-f]+$/i.test(start)) return null;
    return { upid, node, type, id, user, starttime: parseInt(start, 16) };
}

/** Returns the action on a guest that repeats a task. Only tasks without essential parameters have one. */
export function actionOfTask(type: string): string | undefined {
    if (type === 'qmpause' || type === 'vzsuspend') return 'suspend';
    return /^(?:qm|vz)(start|shutdown|stop|reboot|resume)$/.exec(type)?.[1];
}

/** Returns the faults and warnings in the log of the check of a start. */
export function findingsOf(lines: string[]): { isFault: boolean; text: string }[] {
    return lines.flatMap((line) => {
        const [, level, text] = /^(fault|WARN): (.*)/.exec(line) ?? [];
        return level ? [{ isFault: level === 'fault', text }] : [];
    });
}

export function isShutdown({ type }: Task): boolean {
    return /^(qm|vz|ha)shutdown$/.test(type);
}

/** A shutdown or a restart fails when a stop of its guest begins meanwhile. Somebody wanted that, so it is no failure. */
export function markOverruled(tasks: Task[]): Task[] {
    const stops = tasks.filter(({ type }) => /^(qm|vz|ha)stop$/.test(type));
    const isOverruled = ({ site, type, id, status, starttime, endtime = Infinity }: Task) =>
        /^(qm|vz|ha)(shutdown|reboot)$/.test(type) &&
        outcomeOf(status) === 'failed' &&
        stops.some(
            (stop) =>
                stop.site === site &&
                stop.id === id &&
                stop.starttime >= starttime &&
                stop.starttime <= endtime + 1,
        );
    return tasks.map((task) => (isOverruled(task) ? { ...task, status: OVERRULED } : task));
}

/** Takes the tasks with one id, newest first, and leaves out those of the deleted guests that had the id before. */
export function tasksOfPresentGuest(tasks: Task[]): Task[] {
    const hasEnded = ({ status }: Task) => ['ok', 'warning'].includes(outcomeOf(status));
    const cameBack = (at: number) => tasks.slice(0, at).findLast(hasEnded)?.type === 'binrestore';
    const end = tasks.findIndex(
        (task, at) => /^(qm|vz)destroy$/.test(task.type) && hasEnded(task) && !cameBack(at),
    );
    return end < 0 ? tasks : tasks.slice(0, end);
}

export function placeOfTask(upid: string, site?: string): string {
    return atSite(site, `/task/${encodeURIComponent(upid)}`);
}

/** Puts newer reports over older ones, and keeps the newest tasks. A finished task never runs again. */
export function mergeTasks(known: Task[], reports: Task[], limit: number): Task[] {
    const byUpid = new Map(known.map((task) => [task.upid, task]));
    for (const report of reports) {
        const old = byUpid.get(report.upid);
        const late = old && outcomeOf(old.status) !== 'running' && outcomeOf(report.status) === 'running';
        if (!late) byUpid.set(report.upid, { ...old, ...report });
    }
    const newestFirst = (a: Task, b: Task) => b.starttime - a.starttime || (a.upid < b.upid ? 1 : -1);
    return markOverruled([...byUpid.values()].sort(newestFirst).slice(0, limit));
}
