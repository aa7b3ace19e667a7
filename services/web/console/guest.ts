// The guest of the console. A frame gets its row from the page; an own window follows the cluster itself.
import { computed, signal } from '@preact/signals';
import { request } from '../app/api';
import { follow } from '../app/live';
import { findGuest, store } from '../app/resources';
import { loadPermissions } from '../app/rights';
import { currentSite } from '../app/site';
import type { ConsoleReport } from '../core/console';
import type { Guest } from '../core/resource';

const address = new URLSearchParams(location.search);

export const isFramed = parent !== window;
export const target = {
    site: currentSite,
    node: address.get('node') ?? '',
    vmid: address.get('vmid') ?? '',
    type: address.get('type') === 'lxc' ? 'lxc' : 'qemu',
};
export const isVm = target.vmid !== '' && target.type === 'qemu';

/** Undefined for the shell of a node, and for a user without VM.Audit. */
export const guest = computed(() => findGuest(target.vmid));
/** The settings in effect. Undefined until they are read. */
export const config = signal<Record<string, string> | undefined>(undefined);

/** Returns the API path of the guest or node. A guest may have migrated. */
export function targetPath(): string {
    target.node = guest.peek()?.node ?? target.node;
    const node = `/nodes/${encodeURIComponent(target.node)}`;
    return target.vmid ? `${node}/${target.type}/${encodeURIComponent(target.vmid)}` : node;
}

/** A user without VM.Audit gets the screen and the first serial port. */
export async function readConfig(): Promise<Record<string, string>> {
    const read = request<Record<string, string>>(`GET ${targetPath()}/config`, { current: true });
    return (config.value = await read.catch(() => config.peek() ?? { serial0: 'socket' }));
}

export function reportToPage(report: ConsoleReport): void {
    if (isFramed) parent.postMessage(report, location.origin);
}

function onMessage(event: MessageEvent<Guest>): void {
    if (event.source === parent && event.origin === location.origin) store.load([event.data]);
}

/** Returns the function that stops it. */
export function followGuest(): () => void {
    if (!isFramed) return follow();
    loadPermissions().catch(() => {}); // the power menu then names the missing privilege
    addEventListener('message', onMessage);
    return () => removeEventListener('message', onMessage);
}
