// The recent tasks of the cluster, and the way to start one.
import { computed, signal } from '@preact/signals';
import type { Params } from '../core/request';
import { LOCAL, splitAddress } from '../core/site';
import { findingsOf, mergeTasks, outcomeOf, parseUpid, placeOfTask, type Task } from '../core/task';
import { notify, notifyError, type NoticeOptions } from '../ui/notices';
import { t } from '../texts/common';
import { ApiError, failedFor, request, requestAnswer, TaskError, watchAction } from './api';
import { refresh } from './live';
import { currentSite, isLocal } from './site';
import { otherTasks } from './sites';

const KEPT_TASKS = 200;
const MAX_FAILED_POLLS = 60;
const SEARCHED_LINES = 1000;
const SHOWN_WARNINGS = 3;
/** Each needs a preview and a task of its own. */
const MAX_UNDONE = 20;
const WAIT_S = 10;
/** Further tasks are polled, because a browser opens only six connections to a proxy with HTTP/1.1. */
const MAX_WAITS = 3;

let openReads = 0;

/** The newest task is the first. */
export const tasks = signal<Task[]>([]);

/** The same with the tasks of the other sites. */
export const allTasks = computed(() =>
    [...tasks.value, ...otherTasks.value].sort((a, b) => b.starttime - a.starttime),
);

export function noteTasks(reports: Task[]): void {
    tasks.value = mergeTasks(tasks.peek(), reports, KEPT_TASKS);
}

export async function readTasks(): Promise<void> {
    noteTasks(await request<Task[]>('GET /cluster/tasks'));
}

interface TaskEnd {
    status: string;
    reason?: string;
    warned?: Task['warned'];
}

/** Returns undefined while the task runs. */
async function readEnd({ node, upid }: Task, site?: string, wait?: number): Promise<TaskEnd | undefined> {
    const { status, exitstatus, reason, warned } = await request<{
        status: string;
        exitstatus?: string;
        reason?: string;
        warned?: Task['warned'];
    }>('GET /nodes/{node}/tasks/{upid}/status', { node, upid, wait }, { site });
    return status === 'running' ? undefined : { status: exitstatus ?? 'unknown', reason, warned };
}

export async function waitForExit(task: Task, site?: string): Promise<TaskEnd> {
    // A wait would hold one of the few calls that another site gets.
    let mayWait = (site ?? currentSite) === LOCAL;
    for (let delayMs = 200, failures = 0; ; delayMs = Math.min(2000, delayMs * 1.5)) {
        const pause = new Promise((resolve) => setTimeout(resolve, delayMs));
        const wait = ++openReads <= MAX_WAITS && mayWait ? WAIT_S : undefined;
        try {
            const end = await readEnd(task, site, wait);
            if (end?.status) return end;
            failures = 0;
        } catch (error) {
            const status = error instanceof ApiError ? error.status : -1;
            if (status === 400 && failedFor(error, 'NOT_FOUND')) throw error;
            // Proxmox VE does not know the parameter.
            if (wait && (status === 400 || status === 501)) mayWait = false;
            else if ((status !== 0 && status < 500) || ++failures > MAX_FAILED_POLLS) throw error;
        } finally {
            openReads--;
        }
        await pause;
    }
}

/** Lists a task, and resolves to its end. */
export async function followTask(task: Task): Promise<TaskEnd> {
    noteTasks([task]);
    const end = await waitForExit(task);
    noteTasks([{ ...task, status: end.status, warned: end.warned }]);
    return end;
}

/**
 * Waits for the task that an answer names, and throws if it fails. Resolves to whether it has warnings.
 * Any other answer counts as "OK". `site` is set if another site has answered.
 */
export async function waitForTask(answer: unknown, site?: string): Promise<boolean> {
    const task = parseUpid(answer);
    const { status, reason, warned }: TaskEnd = task
        ? await (site ? waitForExit(task, site) : followTask(task))
        : { status: 'OK' };
    if (outcomeOf(status) === 'failed') throw new TaskError(status, reason);
    return outcomeOf(status, warned) === 'warning';
}

/** Returns the first warnings of the task at an address. Never throws: the notice still has its link to the log. */
async function readWarnings(link: string): Promise<string[]> {
    const task = parseUpid(decodeURIComponent(link.slice(link.lastIndexOf('/') + 1)));
    if (!task) return [];
    const params = { node: task.node, upid: task.upid, limit: SEARCHED_LINES };
    const [site] = splitAddress(link, currentSite);
    const log = await request<{ t: string }[]>('GET /nodes/{node}/tasks/{upid}/log', params, { site }).catch(
        () => [],
    );
    return findingsOf(log.map((line) => line.t))
        .slice(0, SHOWN_WARNINGS)
        .map(({ text }) => text);
}

/** Like request(), and shows each warning of the answer in a notice. */
export async function requestWithWarnings(method: string, params: Params): Promise<unknown> {
    const { data, warnings = [] } = await requestAnswer(method, params);
    for (const text of warnings) notify(text, { warned: true });
    return data;
}

interface Done extends NoticeOptions {
    /** The ids or tasks of the work's actions. Without `undo`, the notice offers to take these back. */
    actions?: (string | undefined)[];
}

/** Never throws: without a preview, the notice has no button. */
async function findUndo(actions: (string | undefined)[], label: string) {
    const ids = actions.filter((id) => id !== undefined);
    if (!isLocal || ids.length === 0 || ids.length < actions.length || ids.length > MAX_UNDONE)
        return undefined;
    return import('../pages/activity/undo').then((undo) => undo.findUndo(ids, label)).catch(() => undefined);
}

/** Reports work that has ended well. A notice of warnings names them, and stays until the user closes it. */
export function notifyDone(label: string, { actions = [], ...given }: Done, doneText?: string): void {
    const options = {
        ...given,
        subject: label,
        laterUndo: given.undo ? undefined : findUndo(actions, label),
    };
    const text = options.warned ? t('taskWarned', { label }) : (doneText ?? t('taskDone', { label }));
    if (!options.warned || !options.link) notify(text, options);
    else void readWarnings(options.link).then((details) => notify(text, { details, ...options }));
}

/**
 * Reports a call in notices: that its task has started, with a link to the log, and how it has ended.
 * Resolves to true after a success. Never throws.
 */
export async function runTask(
    label: string,
    call: Promise<unknown>,
    undo?: () => void,
    doneText?: string,
): Promise<boolean> {
    let link: string | undefined;
    let dismiss = () => {};
    const actionOf = watchAction();
    try {
        const answer = await call;
        const task = parseUpid(answer);
        // One task of an undo may consist of many actions.
        const actions = task?.type === 'undo' ? [] : [task?.upid ?? actionOf()];
        link = task ? placeOfTask(task.upid) : undefined;
        if (task) dismiss = notify(t('taskStarted', { label }), { link });
        const warned = await waitForTask(answer);
        await refresh();
        notifyDone(label, { link, undo, warned, actions }, doneText);
        return true;
    } catch (error) {
        notifyError(error, label, link);
        return false;
    } finally {
        dismiss();
    }
}

const OPENED_AT = Date.now() / 1000;
const seenTasks = signal<ReadonlySet<string>>(new Set());

export function markSeen(upid: string): void {
    seenTasks.value = new Set(seenTasks.peek()).add(upid);
}

/** The tasks that failed since the page was opened, and that the user has not looked at. */
export function unseenFailures(): Task[] {
    const isNew = (task: Task) => (task.endtime ?? Infinity) >= OPENED_AT && !seenTasks.value.has(task.upid);
    return tasks.value.filter((task) => outcomeOf(task.status) === 'failed' && isNew(task));
}
