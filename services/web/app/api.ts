// The client of the REST API.
import { signal } from '@preact/signals';
import { encodeRequest, type Params } from '../core/request';
import { LOCAL, siteOfMethod } from '../core/site';
import type { Api, Method } from '../gen/api';
import { t } from '../texts/common';
import { language } from '../words/words';
import { learnCodes, say, type Coded } from './messages';
import { stored } from './settings';
import { currentSite } from './site';

const TIMEOUT_MS = 90_000;

export interface Session {
    username: string;
    csrf: string;
    /** When the ticket was issued, by the browser's clock. */
    issuedMs: number;
}

/** The ticket itself is in a cookie that scripts cannot read. */
export const session = stored<Session | null>('session', null);

/** While the user's password changes, the old ticket fails although the session goes on. */
export const isReplacingTicket = signal(false);

export class ApiError extends Error {
    /** The HTTP status; 0 if the gateway did not answer. */
    readonly status: number;
    /** The reasons by parameter name. */
    readonly fields: Record<string, string>;
    /** The words of the header Atoll-Error, such as NOT_FOUND and a reason, and the codes of the error's texts. */
    readonly codes: string[];
    /** The server's own words, for a search on the web. The message and the reasons are translated. */
    readonly english: string;
    /** The message says no more than that the parameters are wrong. */
    readonly blamesInput: boolean;

    constructor(status: number, message: string, fields: Record<string, string> = {}, codes = '') {
        const reasons = Object.entries(fields);
        const hasOwnMessage = /NOT_FOUND|ALREADY_EXISTS/.test(codes);
        const blamesInput = status === 400 && !hasOwnMessage && reasons.length > 0;
        super(blamesInput && language.peek() !== 'en' ? t('invalidParameters') : say(message));
        this.blamesInput = blamesInput;
        this.status = status;
        this.fields = Object.fromEntries(reasons.map(([name, reason]) => [name, say(reason)]));
        this.english = [message, ...reasons.map((pair) => pair.join(': '))].join(' ');
        this.codes = codes.split(' ');
    }
}

/** A task has ended with this error. */
export class TaskError extends Error {
    readonly codes: string[];
    readonly english: string;

    constructor(message: string, reason = '') {
        super(say(message));
        this.english = message;
        this.codes = [reason];
    }
}

/** Tells the cause of a failed request or task. The wording of its message may change. */
export function failedFor(
    error: unknown,
    code: 'ABORTED' | 'NOT_FOUND' | 'locks-out' | 'preview-changed' | 'wrong-password',
): error is Error {
    return (error instanceof ApiError || error instanceof TaskError) && error.codes.includes(code);
}

export interface RequestOptions {
    /** By default the site that the page shows. */
    site?: string;
    signal?: AbortSignal;
    headers?: Record<string, string>;
    /** Names the thing for a second question. It throws if another thing has taken its place. */
    subject?: () => { label: string; name: string };
}

export interface Answer<T> {
    data: T;
    total?: number;
    digest?: string;
    message?: string;
    warnings?: string[];
    errors?: Record<string, string>;
    codes?: Record<string, Coded>;
}

/** The number of calls that have changed something, and the id of the last one's action. */
let actions = { count: 0, last: '' };

/**
 * Call it before the answer to a change arrives. The returned function then gives the id of its action, or undefined
 * if the page has made no change or several since, because it cannot tell them apart.
 */
export function watchAction(): () => string | undefined {
    const { count } = actions;
    return () => (actions.count === count + 1 && actions.last) || undefined;
}

async function send<T>(method: string, params: Params, options: RequestOptions): Promise<Answer<T>> {
    const site = options.site ?? siteOfMethod(method, currentSite);
    const { verb, url, body } = encodeRequest(method, params, site);
    const used = session.peek();
    const headers = {
        'Atoll-Codes': '1',
        ...(used && { CSRFPreventionToken: used.csrf }),
        ...options.headers,
    };
    const signal = options.signal ?? AbortSignal.timeout(TIMEOUT_MS);
    let response: Response;
    let answer: Answer<T>;
    try {
        response = await fetch(url, { method: verb, body, headers, signal });
        answer = await response.json().catch((error) => (response.ok ? Promise.reject(error) : {}));
    } catch {
        throw new ApiError(0, t('noAnswer'));
    }
    await learnCodes(answer.codes);
    if (response.ok && verb !== 'GET' && !params.preview)
        actions = {
            count: actions.count + 1,
            last: (site === LOCAL && response.headers.get('atoll-action')) || '',
        };
    if (response.ok) return { ...answer, warnings: answer.warnings?.map(say) };
    if (response.status === 401 && session.peek() === used && !isReplacingTicket.peek()) session.value = null;
    const message = answer.message?.trim() || response.statusText || `HTTP ${response.status}`;
    const codes = [
        response.headers.get('atoll-error'),
        ...Object.values(answer.codes ?? {}).map(({ code }) => code),
    ];
    throw new ApiError(response.status, message, answer.errors, codes.join(' '));
}

/**
 * Like request(), but returns the whole answer, with "total" and the other keys beside "data". If a confirmed call
 * would no longer do what its preview said, it asks the user again.
 */
export async function requestAnswer<T>(
    method: string,
    params: Params = {},
    options: RequestOptions = {},
): Promise<Answer<T>> {
    try {
        return await send<T>(method, params, options);
    } catch (error) {
        if (!failedFor(error, 'preview-changed')) throw error;
        const agreed = await (await import('../ui/preview')).askAgain(method, params, options);
        if (!agreed) throw error;
        return requestAnswer(method, { ...params, ...agreed }, options);
    }
}

/** Calls a method and returns its data: request<Status>('GET /nodes/{node}/status', { node }). Throws ApiError. */
export async function request<T = unknown>(method: string, params?: Params, options?: RequestOptions) {
    return (await requestAnswer<T>(method, params, options)).data;
}

/** Like request(), but with the types that the protos give for the parameters and the answer. */
export function call<M extends Method>(method: M, params: Api[M]['in'], options?: RequestOptions) {
    return request<Api[M]['out']>(method, params as Params, options);
}

/** Returns the message of an error, with the reasons of its parameters. */
export function describeError(error: unknown): string {
    if (!(error instanceof ApiError)) return error instanceof Error ? error.message : String(error);
    const reasons = Object.entries(error.fields).map(([name, reason]) => `${name}: ${reason.trim()}`);
    return [
        error.status === 595 ? `${t('nodeUnreachable')} ${error.message}` : error.message,
        ...reasons,
    ].join(' ');
}

/** Returns the server's words if the page shows others, because people search the web for them. */
export function englishOf(error: unknown): string | undefined {
    if (!(error instanceof ApiError || error instanceof TaskError)) return undefined;
    return describeError(error).includes(error.english) || language.peek() === 'en'
        ? undefined
        : error.english;
}
