// Runs an action for many guests as a task of the server, so that closing the page stops nothing.
import { resultsOfBulkLog } from '../core/progress';
import type { Params } from '../core/request';
import type { Guest } from '../core/resource';
import { outcomeOf, parseUpid, placeOfTask, type Task } from '../core/task';
import { bulkRanToEnd, bulkStoppedGuest } from '../core/wording';
import { request, requestAnswer } from './api';
import { beginRun, endRun, type Run } from './guest-calls';
import { lacks } from './rights';
import { followTask } from './tasks';

/** A request takes at most 1,024 parameters. */
const GUESTS_PER_TASK = 1000;
const LINES_PER_READ = 5000;

export interface BulkAction {
    label: string;
    verb: 'start' | 'shutdown' | 'suspend' | 'migrate';
    params?: Params;
    undo?: (done: Guest[]) => void;
}

async function readLog({ node, upid }: Task): Promise<string[]> {
    const lines: string[] = [];
    for (;;) {
        const params = { node, upid, start: lines.length, limit: LINES_PER_READ };
        const log = await requestAnswer<{ t: string }[]>('GET /nodes/{node}/tasks/{upid}/log', params);
        lines.push(...log.data.map((line) => line.t));
        if (!log.data.length || lines.length >= (log.total ?? 0)) return lines;
    }
}

async function runPart(run: Run, guests: Guest[], { verb, params }: BulkAction): Promise<void> {
    const vms = guests.map(({ vmid }) => vmid);
    const task = parseUpid(await request(`POST /cluster/bulk-action/guest/${verb}`, { ...params, vms }))!;
    run.link = placeOfTask(task.upid);
    const { status, warned } = await followTask(task);
    if (outcomeOf(status, warned) === 'warning') run.warned = true;
    if (outcomeOf(status) !== 'failed') return;
    const results = resultsOfBulkLog(await readLog(task));
    // A task that has run to its end leaves out only the guests that already have the state.
    const isComplete = bulkRanToEnd(status);
    for (const item of guests) {
        const error = results.get(item.vmid) ?? (isComplete ? 'OK' : status);
        if (bulkStoppedGuest(status, error)) run.skipped.push(item);
        else if (error !== 'OK') run.failures.push({ item, error });
    }
}

/** Reports like runForGuests(). */
export async function runOnServer(action: BulkAction, guests: Guest[]): Promise<Guest[]> {
    const run = beginRun(action.label, guests);
    const privilege = action.verb === 'migrate' ? 'VM.Migrate' : 'VM.PowerMgmt';
    const allowed: Guest[] = [];
    for (const item of guests) {
        const error = lacks(`/vms/${item.vmid}`, privilege); // one such guest would fail the whole request
        if (error) run.failures.push({ item, error });
        else allowed.push(item);
    }
    for (let first = 0; first < allowed.length; first += GUESTS_PER_TASK) {
        const part = allowed.slice(first, first + GUESTS_PER_TASK);
        const failAll = (error: unknown) => run.failures.push(...part.map((item) => ({ item, error })));
        if (run.skipped.length) run.skipped.push(...part);
        else await runPart(run, part, action).catch(failAll);
    }
    return endRun(run, (rest) => runOnServer(action, rest), action.undo);
}
