// The fleet, desktop pool, Kubernetes cluster or recovery plan of a guest, as a link.
import { placeOfOwner } from '../core/fleet';
import type { Guest } from '../core/resource';
import { t } from '../texts/guest-owner';

/** A mark stands beside the guest's name, so it shows only the desktop's user or the owner's name. */
export function GuestOwner({ guest, isMark }: { guest: Guest; isMark?: boolean }) {
    const [kind = '', name = ''] = guest.owner?.split('/') ?? [];
    const user = guest['desktop-user'];
    if (!name) return null;
    const owner = `${t.known(kind)} ${name}`;
    const text = user ? t('withUser', { owner, user }) : owner;
    const href = guest.site ? undefined : placeOfOwner(kind, name);
    return (
        <a class={isMark ? 'mark badge' : undefined} href={href} title={text}>
            {isMark ? (user ?? name) : text}
        </a>
    );
}
