// The address of the page as signals. A plain link to a path needs no handler.
import { batch, signal } from '@preact/signals';
import { options as preactOptions } from 'preact';
import { consoleLink } from '../core/route';
import { atSite, LOCAL, splitAddress } from '../core/site';
import { holdsWork } from './activities';
import { currentSite, isLocal } from './site';

const readPath = () => splitAddress(location.pathname, LOCAL)[1];

/** The place, without the prefix of its site. */
export const path = signal(readPath());
export const query = signal(new URLSearchParams(location.search));

let moved = false;

/** Tells whether the user has left the place at which the page was loaded. */
export function hasMoved(): boolean {
    return moved;
}

function readAddress(): void {
    moved ||= path.peek() !== readPath();
    batch(() => {
        path.value = readPath();
        query.value = new URLSearchParams(location.search);
    });
}

/** Moves to another place. Another site loads anew; it gets its own tab if that would end an upload or a shell. */
export function go(address: string, options: { replace?: boolean } = {}): void {
    const [site, place] = splitAddress(address, currentSite);
    const url = new URL(location.origin + (site === LOCAL ? place : atSite(site, place)));
    if (splitAddress(url.pathname, LOCAL)[0] !== currentSite) {
        if (!holdsWork() || !open(url)) location[options.replace ? 'replace' : 'assign'](url);
        return;
    }
    const same = url.pathname + url.search === location.pathname + location.search;
    history[options.replace || same ? 'replaceState' : 'pushState'](null, '', url);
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

/** Writes the site into each link to a place, so that a copy of the link or a new tab leads to the same site. */
function bindLinks(): void {
    const next = preactOptions.vnode;
    preactOptions.vnode = (vnode) => {
        const props = vnode.props as { href?: string };
        if (vnode.type === 'a' && props.href && /^\/(?!\/|docs\/|api2\/)/.test(props.href))
            props.href = atSite(...splitAddress(props.href, currentSite));
        next?.(vnode);
    };
}

export function startRouter(): void {
    if (!isLocal) bindLinks();
    if (location.pathname.startsWith('/site/')) go(location.pathname + location.search, { replace: true });
    addEventListener('popstate', readAddress);
    addEventListener('click', onClick);
    const address = consoleLink(query.peek());
    if (address) go(address, { replace: true });
}
