// The pool into which a user must put a new guest.
import { may, permissions } from './rights';

const CREATE = 'POST /nodes/{node}/qemu';

/** A user who may create guests only in pools gets the preferred one, or else the first of them. */
export function neededPool(vmid: string, preferred = ''): string {
    if (may(CREATE, { vmid })) return '';
    const pools = Object.keys(permissions.value ?? {}).flatMap(
        (path) => /^\/pool\/(.+)/.exec(path)?.[1] ?? [],
    );
    return [preferred, ...pools].find((pool) => may(CREATE, { vmid, pool })) ?? '';
}
