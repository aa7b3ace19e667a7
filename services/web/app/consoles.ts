// The open consoles. They outlive the place that shows them; frame/console-host.tsx holds their frames.
import { signal } from '@preact/signals';
import type { ConsoleReport } from '../core/console';
import type { GuestType } from '../core/resource';
import { guardPage } from './activities';

/** With more sessions, the page closes one that loses nothing by it. */
const MAX_SESSIONS = 6;

export interface ConsoleTarget {
    node: string;
    type?: GuestType;
    vmid?: number;
}

export interface ConsoleSession extends ConsoleTarget, Partial<ConsoleReport> {
    /** The address of the place that shows it. */
    address: string;
}

/** A closed session leaves a gap, because a frame that moves in the document reloads. */
export const consoleSlots = signal<(ConsoleSession | undefined)[]>([]);
/** The session on the screen, and the element that it covers. */
export const shownConsole = signal<{ address: string; element: HTMLElement } | undefined>(undefined);

export function openConsoles(): ConsoleSession[] {
    return consoleSlots.value.filter((session) => session !== undefined);
}

function holdsShell(session: ConsoleSession | undefined): boolean {
    return Boolean(session?.connected && session.terminal);
}

export function closeConsole(address: string): void {
    consoleSlots.value = consoleSlots
        .peek()
        .map((session) => (session?.address === address ? undefined : session));
}

export function noteConsole(address: string, report: ConsoleReport): void {
    consoleSlots.value = consoleSlots
        .peek()
        .map((old) => (old?.address === address ? { ...old, ...report } : old));
}

function addSession(session: ConsoleSession): void {
    const slots = [...consoleSlots.peek()];
    let index = slots.indexOf(undefined);
    if (index < 0 && slots.length >= MAX_SESSIONS) index = slots.findIndex((old) => !holdsShell(old));
    slots[index < 0 ? slots.length : index] = session;
    consoleSlots.value = slots;
}

/** Shows a console over the element, and opens it if needed. Returns the function that hides it. */
export function showConsole(target: ConsoleTarget, element: HTMLElement): () => void {
    const address = target.vmid ? `/guest/${target.vmid}/console` : `/node/${target.node}/shell`;
    const find = () => consoleSlots.peek().find((session) => session?.address === address);
    if (!find()) addSession({ ...target, address });
    shownConsole.value = { address, element };
    return () => {
        if (shownConsole.peek()?.element === element) shownConsole.value = undefined;
        if (!find()?.hasOutput) closeConsole(address);
    };
}

guardPage(() => consoleSlots.peek().some(holdsShell));
