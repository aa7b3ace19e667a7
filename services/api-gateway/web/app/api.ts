// The client of the REST API.
import { encodeRequest, type Params } from '../core/request';
import type { Api, Method } from '../gen/api';
import { t } from '../texts/common';
import { stored } from './settings';

const TIMEOUT_MS = 90_000;

export interface Session {
    username: string;
    csrf: string;
    /** When the ticket was issued, by the browser's clock. */
    issuedMs: number;
}

/** The ticket itself is in a cookie that scripts cannot read. */
export const session = stored<Session | null>('session', null);

export class ApiError extends Error {
    /** The HTTP status; 0 if the gateway did not answer. */
    readonly status: number;
    /** The reasons by parameter name. */
    readonly fields: Record<string, string>;
    /** The words of the header Atoll-Error: a code such as NOT_FOUND, and for some errors a reason. */
    readonly codes: string[];

    constructor(status: number, message: string, fields: Record<string, string> = {}, codes = '') {
        super(message);
        this.status = status;
        this.fields = fields;
        this.codes = codes.split(' ');
    }
}

/** A task has ended with this error. */
export class TaskError extends Error {
    readonly codes: string[];

    constructor(message: string, reason = '') {
        super(message);
        this.codes = [reason];
    }
}

/** Tells the cause of a failed request or task. The wording of its message may change. */
export function failedFor(
    error: unknown,
    code: 'NOT_FOUND' | 'locks-out' | 'wrong-password',
): error is Error {
    return (error instanceof ApiError || error instanceof TaskError) && error.codes.includes(code);
}

export interface RequestOptions {
    signal?: AbortSignal;
    headers?: Record<string, string>;
}

export interface Answer<T> {
    data: T;
    total?: number;
    digest?: string;
    message?: string;
    warnings?: string[];
    errors?: Record<string, string>;
}

/** Like request(), but returns the whole answer, with "total" and the other keys beside "data". */
export async function requestAnswer<T>(method: string, params: Params = {}, options: RequestOptions = {}) {
    const { verb, url, body } = encodeRequest(method, params);
    const used = session.peek();
    const headers = { ...(used && { CSRFPreventionToken: used.csrf }), ...options.headers };
    const signal = options.signal ?? AbortSignal.timeout(TIMEOUT_MS);
    let response: Response;
    let answer: Answer<T>;
    try {
        response = await fetch(url, { method: verb, body, headers, signal });
        answer = await response.json().catch((error) => (response.ok ? Promise.reject(error) : {}));
    } catch {
        throw new ApiError(0, t('noAnswer'));
    }
    if (response.ok) return answer;
    if (response.status === 401 && session.peek() === used) session.value = null;
    const message = answer.message?.trim() || response.statusText || `HTTP ${response.status}`;
    throw new ApiError(response.status, message, answer.errors, response.headers.get('atoll-error') ?? '');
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
