// The work that this page does itself, such as an upload. The foot shows it. It ends when the page closes.
import { signal } from '@preact/signals';
import { session } from './api';

export interface Activity {
    id: number;
    label: string;
    /** From 0 to 1. */
    share: number;
    detail: string;
    cancel: () => void;
}

export interface Reporter {
    report: (share: number, detail: string) => void;
    end: () => void;
}

export const activities = signal<Activity[]>([]);
let lastId = 0;

export function beginActivity(label: string, cancel: () => void): Reporter {
    const id = ++lastId;
    activities.value = [...activities.peek(), { id, label, share: 0, detail: '', cancel }];
    return {
        report(share, detail) {
            activities.value = activities
                .peek()
                .map((old) => (old.id === id ? { ...old, share, detail } : old));
        },
        end() {
            activities.value = activities.peek().filter((old) => old.id !== id);
        },
    };
}

const guards: (() => boolean)[] = [];

/** Tells whether closing the page would end an upload or a shell. */
export function holdsWork(): boolean {
    return guards.some((isNeeded) => isNeeded());
}

/** Lets the browser ask before the page closes, while the condition holds. */
export function guardPage(isNeeded: () => boolean): void {
    guards.push(isNeeded);
    addEventListener('beforeunload', (event) => {
        // A browser refuses to ask a user who has not touched the page.
        if (session.peek() && navigator.userActivation.hasBeenActive && isNeeded()) event.preventDefault();
    });
}

guardPage(() => activities.peek().length > 0);
