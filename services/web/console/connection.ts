// Opens the session that the address names, and opens it again when it is lost.
// The address has site and node, and for a guest also type and vmid. "view" is screen, or a serial port such as serial0.
import { signal } from '@preact/signals';
import { ApiError, describeError, request } from '../app/api';
import { apiUrl } from '../core/site';
import { guest, isVm, target, targetPath } from './guest';
import type { Ticket, Viewer } from './viewer';

const RETRY_MAX_MS = 10_000;
/** A terminal that ends sooner was refused, so a retry would not help. */
const SHORT_SESSION_MS = 10_000;
const NORMAL_CLOSE = 1000;

type State = 'connecting' | 'connected' | 'retrying' | 'ended' | 'stopped' | 'inOwnWindow';

export const view = signal(new URLSearchParams(location.search).get('view') ?? 'screen');
export const state = signal<State>('connecting');
export const problem = signal('');
/** It stays after its session, so that the last output can be read. */
export const viewer = signal<Viewer | undefined>(undefined);
/** The task of the last session that has opened. */
export const sessionTask = signal<string | undefined>(undefined);

let socket: WebSocket | undefined;
let attempt = 0;
let retryMs = 0;
let timer = 0;

export function showsScreen(): boolean {
    return isVm && view.value === 'screen';
}

function hangUp(): void {
    attempt++;
    clearTimeout(timer);
    socket?.close();
}

export function disconnect(): void {
    viewer.peek()?.dispose();
    viewer.value = undefined;
    hangUp();
    if (state.peek() === 'connected') state.value = 'connecting';
}

function noteStop(): void {
    hangUp();
    retryMs = 0;
    problem.value = '';
    state.value = 'stopped';
}

function endOrRetry(element: HTMLElement, isFinal: boolean): void {
    if (guest.peek()?.status === 'stopped') return noteStop();
    state.value = isFinal ? 'ended' : 'retrying';
    if (isFinal) return;
    retryMs = Math.min(RETRY_MAX_MS, retryMs * 2 || 1000);
    timer = setTimeout(() => connect(element), retryMs);
}

async function openSession(element: HTMLElement, own: number): Promise<void> {
    const isScreen = showsScreen();
    const { show } = await (isScreen ? import('./screen') : import('./terminal'));
    if (own !== attempt) return;
    const params = isScreen ? { websocket: true } : isVm ? { serial: view.peek() } : {};
    const path = targetPath();
    const ticket = await request<Ticket>(`POST ${path}/${isScreen ? 'vncproxy' : 'termproxy'}`, params);
    if (own !== attempt) return;
    const query = new URLSearchParams({ port: String(ticket.port), vncticket: ticket.ticket });
    const beganMs = Date.now();
    socket = new WebSocket(
        `wss://${location.host}${apiUrl(target.site, path)}/vncwebsocket?${query}`,
        'binary',
    );
    socket.addEventListener('close', ({ code }) => {
        const mayBeBack = isScreen || (target.vmid !== '' && Date.now() - beganMs > SHORT_SESSION_MS);
        if (own === attempt) endOrRetry(element, code === NORMAL_CLOSE && !mayBeBack);
    });
    const onReady = () => {
        retryMs = 0;
        problem.value = '';
        sessionTask.value = ticket.upid;
        state.value = 'connected';
        if (document.hasFocus()) viewer.peek()?.focus(); // a hidden console must not take the keys
    };
    const old = viewer.peek();
    if (old?.resume) return old.resume(socket, ticket, onReady);
    old?.dispose();
    viewer.value = show(element, socket, ticket, onReady);
}

export function connect(element: HTMLElement): void {
    hangUp();
    const own = attempt;
    if (guest.peek()?.status === 'stopped') return noteStop();
    if (state.peek() !== 'retrying') state.value = 'connecting';
    openSession(element, own).catch((error) => {
        if (own !== attempt) return;
        problem.value = describeError(error);
        endOrRetry(element, error instanceof ApiError && error.status >= 400 && error.status < 500);
    });
}

/** Call it when the guest has started, stopped or moved. An open session ends by itself, after its last output. */
export function followState(element: HTMLElement): void {
    const status = guest.peek()?.status;
    const now = state.peek();
    if (status === 'stopped' && now !== 'connected' && now !== 'inOwnWindow') noteStop();
    if (status === 'running' && ['stopped', 'ended', 'retrying'].includes(now)) connect(element);
}
