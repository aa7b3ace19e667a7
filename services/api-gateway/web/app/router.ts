// The address of the page as signals. A plain link to a path needs no handler.
import { batch, signal } from '@preact/signals';
import { consoleLink } from '../core/route';

export const path = signal(location.pathname);
export const query = signal(new URLSearchParams(location.search));

let moved = false;

/** Tells whether the user has left the place at which the page was loaded. */
export function hasMoved(): boolean {
    return moved;
}

function readAddress(): void {
    moved ||= path.peek() !== location.pathname;
    batch(() => {
        path.value = location.pathname;
        query.value = new URLSearchParams(location.search);
    });
}

/** Moves to another place. */
export function go(address: string, options: { replace?: boolean } = {}): void {
    const same = address === location.pathname + location.search;
    history[options.replace || same ? 'replaceState' : 'pushState'](null, '', address);
    readAddress();
}

/** Changes parameters of the address without a step in the history. An empty value removes one. */
export function setQuery(changes: Record<string, string | undefined>): void {
    const next = new URLSearchParams(location.search);
    for (const [name, value] of Object.entries(changes)) {
        if (value) next.set(name, value);
        else next.delete(name);
    }
    history.replaceState(history.state, '', location.pathname + (next.size ? `?${next}` : ''));
    readAddress();
}

function onClick(event: MouseEvent): void {
    const link = (event.target as Element).closest(
        'a[href^="/"]:not([target], [download], [href^="/docs/"])',
    );
    const modified = event.button !== 0 || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey;
    if (!link || modified || event.defaultPrevented) return;
    event.preventDefault();
    go(link.getAttribute('href')!);
}

export function startRouter(): void {
    addEventListener('popstate', readAddress);
    addEventListener('click', onClick);
    const address = consoleLink(query.peek());
    if (address) go(address, { replace: true });
}
