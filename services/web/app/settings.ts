// The user's choices. They live in the browser's local storage.
import { effect, signal, type Signal } from '@preact/signals';
import { matchLanguage } from '../core/language';
import { catalogues } from '../texts/languages';

function read<T>(key: string, fallback: T): T {
    try {
        return JSON.parse(localStorage.getItem(key) ?? '') as T;
    } catch {
        return fallback;
    }
}

export interface Stored<T> extends Signal<T> {
    /** Replaces the fallback for a user who has not chosen. Undefined restores the first fallback. */
    suggest: (value: T | undefined) => void;
}

/** Returns a signal that survives a reload and is the same in all tabs. */
export function stored<T>(name: string, fallback: T): Stored<T> {
    const key = `atoll.${name}`;
    const value = signal(read(key, fallback));
    let saved = value.peek();
    value.subscribe((now) => {
        if (now !== saved) localStorage.setItem(key, JSON.stringify((saved = now)));
    });
    addEventListener('storage', (event) => {
        if (event.key === key) value.value = saved = read(key, fallback);
    });
    const suggest = (next: T | undefined) => void (value.value = saved = read(key, next ?? fallback));
    return Object.assign(value, { suggest });
}

function matches(condition: string): Signal<boolean> {
    const media = matchMedia(condition);
    const value = signal(media.matches);
    media.addEventListener('change', () => (value.value = media.matches));
    return value;
}

const browserLanguage = matchLanguage(navigator.languages, Object.keys(catalogues));

/** To follow the language, read `language` of words/words.ts instead. */
export const chosenLanguage = stored('language', browserLanguage ?? 'en');
export const theme = stored<'auto' | 'light' | 'dark'>('theme', 'auto');
export const density = stored<'compact' | 'roomy'>('density', 'compact');
/** The page logs out after so many minutes without input; 0 means never. */
export const idleMinutes = stored('idleMinutes', 0);

export const phone = matches('(max-width: 760px)');
export const narrow = matches('(max-width: 1430px)');
export const systemIsDark = matches('(prefers-color-scheme: dark)');

effect(() => {
    const root = document.documentElement;
    root.dataset.theme = theme.value;
    root.dataset.density = density.value;
});
