// Tells which calls the user may make. A control names its method, and the contract has the permission.
import { computed, signal } from '@preact/signals';
import type { Params } from '../core/request';
import type { Guest, GuestType } from '../core/resource';
import { hasOnlyDesktopRights, hasSystemRights, type Permissions } from '../core/rights';
import type { Method } from '../gen/api';
import { t } from '../texts/common';
import { request, session } from './api';
import { isLocal } from './site';
import { hasPlace } from './sites';

export const permissions = signal<Permissions | null>(null);
/** The frame shows such a user no tree, search, tabs or tasks. */
export const isDesktopUser = signal(false);

/** The rules of all methods load together with the permissions, so they do not delay the login form. */
let rules: typeof import('../core/permission') | undefined;

export async function loadPermissions(): Promise<void> {
    const [found, loaded] = await Promise.all([
        request<Permissions>('GET /access/permissions'),
        import('../core/permission'),
    ]);
    rules = loaded;
    const hasPools = () =>
        request<unknown[]>('GET /cluster/desktops').then(
            ({ length }) => length > 0,
            () => isDesktopUser.peek(),
        );
    isDesktopUser.value = isLocal && hasOnlyDesktopRights(found) && (await hasPools());
    permissions.value = found;
}

/** Like lacks(), for any permissions. `above` precedes the path in the reason. */
export function lacksWith(held: Permissions, method: Method, params: Params, above = ''): string | undefined {
    if (!permissions.value || !rules) return t('loading');
    if (!rules.contractRules.has(method)) reportError(new Error(`The contract has no method ${method}`));
    const lack = rules.findLack(method, params, { user: session.peek()?.username ?? '', permissions: held });
    if (!lack) return undefined;
    const [privilege] = lack.privileges;
    return privilege ? t('needsPrivilege', { privilege, path: above + lack.path }) : t('onlyThatUser');
}

/**
 * Returns the reason for the "refusal" of a control, or undefined if the user may make its call. If a parameter of
 * the permission is missing, it is enough that some value would do.
 */
export function lacks(method: Method, params: Params = {}): string | undefined {
    return lacksWith(permissions.value ?? {}, method, params);
}

export function may(method: Method, params?: Params): boolean {
    return !lacks(method, params);
}

type Short<M> = M extends `${infer Verb} /nodes/{node}/${GuestType}/{vmid}${infer Below}`
    ? `${Verb} ~${Below}`
    : never;
/** In the method of a guest, "~" stands for /nodes/{node}/TYPE/{vmid}. */
export type GuestMethod = Method | Short<Method>;

export function callOn({ type, node, vmid }: Guest, method: GuestMethod, params?: Params): [Method, Params] {
    return [method.replace('~', `/nodes/{node}/${type}/{vmid}`) as Method, { node, vmid, ...params }];
}

/** lacksOn(guest, 'POST ~/snapshot'), for a guest of the site that the page shows. */
export function lacksOn(guest: Guest, method: GuestMethod, params?: Params): string | undefined {
    return lacks(...callOn(guest, method, params));
}

export function mayCreateGuests(): boolean {
    return hasPlace('/create/vm') && may('POST /nodes/{node}/launch/qemu');
}

const isOperator = computed(() => hasSystemRights(permissions.value ?? {}));

/** False for a user who only owns guests. The page shows such a user no nodes. */
export function seesNodes(): boolean {
    return isOperator.value;
}
