// The privileges of the user.
import { computed, signal } from '@preact/signals';
import { allows, allowsAnywhere, allowsBelow, hasOnlyDesktopRights, type Permissions } from '../core/rights';
import { t } from '../texts/common';
import { request } from './api';
import { isLocal } from './site';
import { hasPlace } from './sites';

export const permissions = signal<Permissions | null>(null);
/** The frame shows such a user no tree, search, tabs or tasks. */
export const isDesktopUser = signal(false);

export async function loadPermissions(): Promise<void> {
    const found = await request<Permissions>('GET /access/permissions');
    const hasPools = () =>
        request<unknown[]>('GET /cluster/desktops').then(
            ({ length }) => length > 0,
            () => isDesktopUser.peek(),
        );
    isDesktopUser.value = isLocal && hasOnlyDesktopRights(found) && (await hasPools());
    permissions.value = found;
}

export function may(path: string, privilege: string): boolean {
    return allows(permissions.value ?? {}, path, privilege);
}

export function mayBelow(path: string, privilege: string): boolean {
    return allowsBelow(permissions.value ?? {}, path, privilege);
}

/** Tells whether the user has, on any path, a privilege that begins with one of the prefixes. */
export function mayAnywhere(...prefixes: string[]): boolean {
    return prefixes.some((prefix) => allowsAnywhere(permissions.value ?? {}, prefix));
}

/** The owner of a single guest has VM.Allocate too, but no storage for another one. */
export function mayCreateGuests(): boolean {
    return hasPlace('/create/vm') && mayAnywhere('VM.Allocate') && mayAnywhere('Datastore.AllocateSpace');
}

export function seesBackupStores(): boolean {
    const paths = Object.keys(permissions.value ?? {}).filter((path) => path.startsWith('/datastore/'));
    return paths.length > 0 || ['Audit', 'Allocate'].some((name) => may('/datastore', `Datastore.${name}`));
}

const hasSystemRights = computed(() => mayAnywhere('Sys.'));

/** False for a user who only owns guests. The page shows such a user no nodes. */
export function seesNodes(): boolean {
    return hasSystemRights.value;
}

/** Returns the reason for the "refusal" of a button or menu item, or undefined if the user has the privilege. */
export function lacks(path: string, privilege: string): string | undefined {
    return may(path, privilege) ? undefined : t('needsPrivilege', { privilege, path });
}
