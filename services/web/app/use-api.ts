// Reads data for as long as a component is shown.
import { useEffect, useState } from 'preact/hooks';
import type { Params } from '../core/request';
import type { Api, Method } from '../gen/api';
import { request, session } from './api';

export interface Loading<T> {
    /** Stays while newer data is on its way. */
    data?: T;
    error?: unknown;
    reload: () => void;
}

/** Calls read() when the key changes, and then every everyMs while the page is visible. */
export function useLoad<T>(key: string, read: () => Promise<T>, everyMs = 0): Loading<T> {
    const [result, setResult] = useState<{ key?: string; data?: T; error?: unknown }>({});
    const [round, setRound] = useState(0);
    const loggedIn = session.value !== null;
    useEffect(() => {
        let active = loggedIn;
        let timer = 0;
        const load = async (wanted: boolean) => {
            try {
                const data = wanted ? await read() : undefined;
                if (active && wanted) setResult({ key, data });
            } catch (error) {
                if (active)
                    setResult((old) => ({ key, data: old.key === key ? old.data : undefined, error }));
            }
            if (active && everyMs) timer = setTimeout(() => load(!document.hidden), everyMs);
        };
        if (active) void load(true);
        return () => {
            active = false;
            clearTimeout(timer);
        };
    }, [key, round, everyMs, loggedIn]);
    const { data, error } = result.key === key ? result : ({} as typeof result);
    return { data, error, reload: () => setRound((old) => old + 1) };
}

/** useApi<Status>('GET /nodes/{node}/status', { node }, 5000). Show the result with <Loaded>. */
export function useApi<T>(method: string, params: Params = {}, everyMs = 0): Loading<T> {
    return useLoad(method + JSON.stringify(params), () => request<T>(method, params), everyMs);
}

/** Like useApi(), but with the types that the protos give. */
export function useCall<M extends Method>(method: M, params: Api[M]['in'], everyMs = 0) {
    return useApi<Api[M]['out']>(method, params as Params, everyMs);
}

export interface Lookup<T> {
    data?: T;
    error?: unknown;
}

/**
 * For data that depends on the inputs of a form. Returns a function that gives the answer for a key, or undefined
 * while it is on its way. It reads each key once, and repaints the caller.
 */
export function useLookups<T>(read: (key: string) => Promise<T>): (key: string) => Lookup<T> | undefined {
    const [answers] = useState(() => new Map<string, Lookup<T> | undefined>());
    const [, setRound] = useState(0);
    return (key) => {
        if (answers.has(key)) return answers.get(key);
        answers.set(key, undefined);
        void read(key)
            .then(
                (data) => answers.set(key, { data }),
                (error: unknown) => answers.set(key, { error }),
            )
            .then(() => setRound((round) => round + 1));
        return undefined;
    };
}
