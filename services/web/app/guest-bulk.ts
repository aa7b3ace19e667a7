// Runs an action for many guests as a task of the server, so that closing the page stops nothing.
import { resultsOfBulkLog, resultsOfSiteLog } from '../core/progress';
import type { Params } from '../core/request';
import type { Guest } from '../core/resource';
import { LOCAL } from '../core/site';
import { outcomeOf, parseUpid, placeOfTask, type Task } from '../core/task';
import { bulkRanToEnd, bulkStoppedGuest } from '../core/wording';
import { request, requestAnswer } from './api';
import { refusalFor } from './guest-actions';
import { beginRun, describeReplacement, endRun, type Run } from './guest-calls';
import { currentSite, isLocal } from './site';
import { followTask, waitForExit } from './tasks';

/** A request takes at most 1,024 parameters. */
const GUESTS_PER_TASK = 1000;
const LINES_PER_READ = 5000;

export interface BulkAction {
    label: string;
    verb: 'start' | 'shutdown' | 'suspend' | 'migrate';
    params?: Params;
    undo?: (done: Guest[]) => void;
}

async function readLog({ node, upid }: Task, site?: string): Promise<string[]> {
    const lines: string[] = [];
    for (;;) {
        const params = { node, upid, start: lines.length, limit: LINES_PER_READ };
        const log = await requestAnswer<{ t: string }[]>('GET /nodes/{node}/tasks/{upid}/log', params, {
            site,
        });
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

/** The task of the local cluster works on the guests of all other sites. */
async function runAtSites(run: Run, guests: Guest[], { verb }: BulkAction): Promise<void> {
    const keyOf = ({ site = currentSite, vmid }: Guest) => `${site}/${vmid}`;
    const params = { action: verb, guests: guests.map(keyOf).join(',') };
    const task = parseUpid(await request('POST /cluster/sites/bulk', params))!;
    run.link = placeOfTask(task.upid, LOCAL);
    const { status } = await (isLocal ? followTask(task) : waitForExit(task, LOCAL));
    if (outcomeOf(status) !== 'failed') return;
    const results = resultsOfSiteLog(await readLog(task, LOCAL));
    for (const item of guests) {
        const error = results.get(keyOf(item)) ?? status;
        if (error !== 'OK') run.failures.push({ item, error });
    }
}

/** Reports like runForGuests(). */
export async function runOnServer(action: BulkAction, guests: Guest[]): Promise<Guest[]> {
    const run = beginRun(action.label, guests);
    const method = `POST /cluster/bulk-action/guest/${action.verb}` as const;
    const allowed: Guest[] = [];
    for (const item of guests) {
        // One refused guest would fail the whole request.
        const error = describeReplacement(item) ?? refusalFor(item, method);
        if (error) run.failures.push({ item, error });
        else allowed.push(item);
    }
    const runParts = async (all: Guest[], runOne: typeof runPart) => {
        for (let first = 0; first < all.length; first += GUESTS_PER_TASK) {
            const part = all.slice(first, first + GUESTS_PER_TASK);
            const failAll = (error: unknown) => run.failures.push(...part.map((item) => ({ item, error })));
            if (run.skipped.length) run.skipped.push(...part);
            else await runOne(run, part, action).catch(failAll);
        }
    };
    const isFar = ({ site = currentSite }: Guest) => site !== LOCAL && action.verb !== 'migrate';
    const [near, far] = [allowed.filter((guest) => !isFar(guest)), allowed.filter(isFar)];
    await Promise.all([runParts(near, runPart), runParts(far, runAtSites)]);
    return endRun(run, (rest) => runOnServer(action, rest), action.undo);
}
