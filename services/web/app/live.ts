// Keeps resources and tasks current: by server-sent events, or by polling where there are none.
import { batch, signal } from '@preact/signals';
import type { ResourceRow } from '../core/resource';
import { outcomeOf, parseUpid, type Task } from '../core/task';
import { readClusterOptions } from './cluster-options';
import { loadPermissions, permissions } from './rights';
import { readResources, store } from './resources';
import { isLocal } from './site';
import { noteTasks, readTasks } from './tasks';

const POLL_MS = 5_000;
const LARGE_POLL_MS = 30_000;
const CHANGE_DELAY_MS = 250;
const LARGE_CLUSTER = 1000;
/** Browsers allow six connections to a host over HTTP/1.1, so a hidden page gives its stream up. */
const HIDDEN_LIMIT_MS = 60_000;

export const connection = signal<'connecting' | 'live' | 'polling' | 'lost'>('connecting');
/** The time at which the data was last known to be current. */
export const currentAtMs = signal(0);

/** Counts the events after which the shown place should read its data again. */
export const serverChanges = signal(0);

/** Counts the changes of guests' configurations. The map has the count at the last change of each guest. */
const guestChanges = signal(0);
const guestRevisions = new Map<number, number>();

let changeTimer = 0;
let stream: EventSource | undefined;
let refreshing: Promise<void> | undefined;
let queued: Promise<void> | undefined;
/** The events that arrive during a full read. The answer may be older, so they are applied again after it. */
let overtaken: ResourceRow[][] | undefined;

async function readAll(): Promise<void> {
    const events: ResourceRow[][] = (overtaken = []);
    try {
        // The task list needs other services than the resources, and its failure must not hide them.
        await Promise.all([
            readResources(),
            readTasks().catch(() => {}),
            permissions.peek() ?? loadPermissions(),
        ]);
        for (const rows of events) store.apply(rows);
        connection.value = stream?.readyState === EventSource.OPEN ? 'live' : 'polling';
        currentAtMs.value = Date.now();
    } catch {
        connection.value = 'lost';
    }
    overtaken = refreshing = undefined;
}

/** Reads resources and tasks again. Calls during a read share one further read. Never throws. */
export function refresh(): Promise<void> {
    if (!refreshing) return (refreshing = readAll());
    return (queued ??= refreshing.then(() => {
        queued = undefined;
        return refresh();
    }));
}

function onResources(event: MessageEvent<string>): void {
    const rows = JSON.parse(event.data) as ResourceRow[];
    overtaken?.push(rows);
    if (!store.apply(rows) && !overtaken) void refresh();
}

/** The page of a guest ignores other guests, and other places ignore the files of guests. */
function concernsPlace(vmid: number | string | undefined): boolean {
    return !Number(vmid) || `${location.pathname}/`.startsWith(`/guest/${vmid}/`);
}

/** A burst of events causes one read. */
function noteServerChange(): void {
    changeTimer ||= setTimeout(() => {
        changeTimer = 0;
        serverChanges.value++;
    }, CHANGE_DELAY_MS);
}

/** Grows whenever the configuration of the guest changes. A component that reads it follows it. */
export function revisionOfGuest(vmid: number): number {
    return guestChanges.value && (guestRevisions.get(vmid) ?? 0);
}

function onFiles(event: MessageEvent<string>): void {
    const files = JSON.parse(event.data) as { id: string; vmid?: number }[];
    if (files.some(({ id }) => id === 'datacenter.cfg')) void readClusterOptions();
    batch(() => {
        for (const { vmid } of files) if (vmid) guestRevisions.set(vmid, ++guestChanges.value);
    });
    if (files.some(({ vmid }) => concernsPlace(vmid))) noteServerChange();
}

function onTasks(event: MessageEvent<string>): void {
    const reports = [JSON.parse(event.data) as Task | Task[]].flat();
    noteTasks(reports.map((report) => ({ ...parseUpid(report.upid), ...report })));
    if (reports.some(({ id, status }) => outcomeOf(status) !== 'running' && concernsPlace(id)))
        noteServerChange();
}

/** Events were lost, or the user's permissions have changed. */
function onReset(): void {
    loadPermissions().catch(() => {}); // the old ones stay, and the server checks each request anyway
    void readClusterOptions();
    noteServerChange();
    void refresh();
}

function closeStream(): void {
    stream?.close();
    stream = undefined;
}

function openStream(): void {
    stream = new EventSource('/api2/json/cluster/events');
    stream.addEventListener('resource', onResources);
    stream.addEventListener('task', onTasks);
    stream.addEventListener('config', onFiles);
    stream.addEventListener('ha', () => location.pathname.startsWith('/ha') && noteServerChange());
    stream.addEventListener('reset', onReset);
    // Only a read that starts after the stream leaves no gap.
    stream.onopen = () => void refresh();
    stream.onerror = () => {
        closeStream();
        if (connection.peek() !== 'live') return;
        currentAtMs.value = Date.now();
        void refresh();
    };
}

/** Starts to follow the cluster. Returns the function that stops it. */
export function follow(): () => void {
    let visibleAtMs = Date.now();
    const tick = () => {
        if (document.hidden) {
            if (Date.now() - visibleAtMs > HIDDEN_LIMIT_MS) closeStream();
            return;
        }
        visibleAtMs = Date.now();
        if (stream && connection.peek() === 'live') return;
        if (!stream && isLocal) openStream(); // another site's events do not reach the page
        const large = connection.peek() === 'polling' && store.ids.peek().length > LARGE_CLUSTER;
        if (!refreshing && !(large && Date.now() - currentAtMs.peek() < LARGE_POLL_MS)) void refresh();
    };
    tick();
    void readClusterOptions();
    const timer = setInterval(tick, POLL_MS);
    document.addEventListener('visibilitychange', tick);
    return () => {
        clearInterval(timer);
        document.removeEventListener('visibilitychange', tick);
        closeStream();
    };
}
