// Reads data again whenever a form, a deletion or an undo has changed something.
import { signal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { request } from '../app/api';
import { connection, serverChanges } from '../app/live';
import { runTask } from '../app/tasks';
import { useLoad, type Loading } from '../app/use-api';
import type { Params } from '../core/request';

export type Row = Record<string, unknown>;

const REFRESH_MS = 10_000;
/** Some changes cause no event, such as a file that is copied into a storage. */
const LIVE_REFRESH_MS = 60_000;
const revision = signal(0);

export function noteChange(): void {
    revision.value++;
}

/** Like runTask(), and then lets the lists read their data again. */
export async function runChange(
    label: string,
    call: Promise<unknown>,
    undo?: () => void,
    doneText?: string,
): Promise<boolean> {
    const done = await runTask(label, call, undo, doneText);
    noteChange();
    return done;
}

/** Like useLoad(), but also reads again after each change. */
export function useFresh<T>(key: string, read: () => Promise<T>, everyMs = REFRESH_MS): Loading<T> {
    const loading = useLoad(
        key,
        read,
        everyMs === REFRESH_MS && connection.value === 'live' ? LIVE_REFRESH_MS : everyMs,
    );
    const current = revision.value + (everyMs ? serverChanges.value : 0);
    const seen = useRef(current);
    useEffect(() => {
        if (seen.current !== current) loading.reload();
        seen.current = current;
    }, [current]);
    return loading;
}

export function useFreshApi<T>(method: string, params: Params = {}, everyMs?: number): Loading<T> {
    return useFresh(method + JSON.stringify(params), () => request<T>(method, params), everyMs);
}
