// Logs in and out, renews the ticket, and enforces the idle limit.
import type { Params } from '../core/request';
import { isReplacingTicket, request, session } from './api';
import { idleMinutes, stored } from './settings';

const TICKET_LIFE_MS = 2 * 3600_000;
const CHECK_EVERY_MS = 15_000;

/** The time of the last input in any tab. */
const lastInputMs = stored('lastInputMs', 0);

/** Marks a tab that has left for an OpenID provider. */
export const OPENID_VISIT = 'atoll.openid';

/** A login that still needs its second factor. */
export interface Challenge {
    username: string;
    ticket: string;
}

async function fetchTicket(params: Params, method = 'POST /access/ticket'): Promise<Challenge | undefined> {
    const before = session.peek();
    const answer = await request<Challenge & { CSRFPreventionToken: string; NeedTFA?: number }>(
        method,
        params,
        {
            headers: { 'Atoll-Session': 'cookie' },
        },
    );
    if (answer.NeedTFA) return answer;
    const loggedOutMeanwhile = before && !session.peek();
    if (!loggedOutMeanwhile)
        session.value = { username: answer.username, csrf: answer.CSRFPreventionToken, issuedMs: Date.now() };
    return undefined;
}

export function logIn(params: Params, method?: string): Promise<Challenge | undefined> {
    lastInputMs.value = Date.now();
    return fetchTicket(params, method);
}

/** A new password ends all tickets of the user, so this logs in again with the ticket of the answer. */
export async function changeOwnPassword(params: Params): Promise<void> {
    isReplacingTicket.value = true;
    try {
        const ticket = await request<string>('PUT /access/password', {
            ...params,
            'keep-login': 1,
        });
        const isOut = await logIn({ username: params.userid, password: ticket }).then(Boolean, () => true);
        if (isOut) session.value = null;
    } finally {
        isReplacingTicket.value = false;
    }
}

/** Ends the session at the server, and loads the page again so that no data stays in it. Throws ApiError. */
export async function logOut(): Promise<void> {
    await request('DELETE /access/ticket');
    session.value = null;
    sessionStorage.clear();
    location.assign('/');
}

function checkSession(): void {
    const current = session.peek();
    if (!current) return;
    const ageMs = Date.now() - current.issuedMs;
    const idleLimitMs = idleMinutes.peek() * 60_000;
    if (ageMs > TICKET_LIFE_MS) {
        session.value = null;
    } else if (idleLimitMs && Date.now() - lastInputMs.peek() > idleLimitMs) {
        request('DELETE /access/ticket').catch(() => {}); // an unreachable server lets the ticket expire
        session.value = null;
    } else if (ageMs > TICKET_LIFE_MS / 2) {
        fetchTicket({ username: current.username, password: '' }).catch(() => {}); // the next check retries
    }
}

function noteInput(): void {
    if (Date.now() - lastInputMs.peek() > CHECK_EVERY_MS) lastInputMs.value = Date.now();
}

/** Counts input in this document as activity. A console calls it too. */
export function watchInput(): void {
    for (const name of ['keydown', 'pointerdown', 'wheel']) {
        addEventListener(name, noteInput, { capture: true, passive: true });
    }
}

export function keepSession(): void {
    checkSession();
    setInterval(checkSession, CHECK_EVERY_MS);
    document.addEventListener('visibilitychange', checkSession);
    // A page that the browser has kept for its Back button may have missed a logout.
    addEventListener('pageshow', ({ persisted }) => persisted && location.reload());
    watchInput();
}
