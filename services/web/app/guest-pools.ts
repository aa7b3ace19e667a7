// The pool into which a user must put a new guest.
import { may, permissions } from './rights';

const CREATE = 'POST /nodes/{node}/qemu';

function poolsFor(vmid: string): string[] {
    const pools = Object.keys(permissions.value ?? {}).flatMap(
        (path) => /^\/pool\/(.+)/.exec(path)?.[1] ?? [],
    );
    return pools.filter((pool) => may(CREATE, { vmid, pool }));
}

/** Tells whether the user must put a new guest into a pool, and has more than one. */
export function choosesPool(vmid: string): boolean {
    return !may(CREATE, { vmid }) && poolsFor(vmid).length > 1;
}

/** A user who may create guests only in pools gets the preferred one, or else the first of them. */
export function neededPool(vmid: string, preferred = ''): string {
    if (may(CREATE, { vmid })) return '';
    return may(CREATE, { vmid, pool: preferred }) ? preferred : (poolsFor(vmid)[0] ?? '');
}
