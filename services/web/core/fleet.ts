// Fleets, their members and desktops as the API lists them.
import type { Api } from '../gen/api';

export type Fleet = Api['GET /cluster/fleets/{fleet}']['out'] & { fleet: string };
export type Member = Api['GET /cluster/fleets/{fleet}/members']['out'][number];
export type Desktop = Api['GET /cluster/desktops']['out'][number] & { fleet: string };

/** The state of a fleet causes no events, so its places poll. */
export const POLL_MS = 3000;

export function titleOf(named: Pick<Fleet, 'fleet' | 'display-name'>): string {
    return named['display-name'] || named.fleet;
}

/** The value of the parameter `from` that keeps the source. */
export function sourceOf({ template, image = '' }: Pick<Fleet, 'template' | 'image'>): string {
    return template ?? image;
}

/** For the status of a fleet, a member, a desktop, a Kubernetes cluster or one of its nodes. */
export function isUnderWay(status = ''): boolean {
    return [
        'creating',
        'deleting',
        'preparing',
        'removing',
        'scaling',
        'starting',
        'updating',
        'upgrading',
    ].includes(status);
}

/** Tells whether the user has a desktop in the pool, or waits for one. */
export function isTaken({ status = '' }: Pick<Desktop, 'status'>): boolean {
    return !['available', 'full', 'unavailable'].includes(status);
}

/** Tells whether the owner of a guest throws it away with its data: a plain fleet, or a pool of fresh desktops. */
export function isDisposable(owner = '', fleets: Api['GET /cluster/fleets']['out'] = []): boolean {
    const [kind, name] = owner.split('/');
    const isFresh = fleets.some(({ fleet, mode = 'fresh' }) => fleet === name && mode === 'fresh');
    return kind === 'fleet' || (kind === 'desktop' && isFresh);
}

/** `kind` and `name` are the parts of a guest's `owner`. */
export function placeOfOwner(kind: string, name: string): string {
    if (kind === 'recovery-plan') return `/recovery/${name}`;
    return kind === 'kubernetes' ? `/kubernetes/${name}` : `/fleets/${name}`;
}
