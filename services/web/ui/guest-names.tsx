// Names the guests of a question in a box that scrolls.
import type { ComponentChildren } from 'preact';
import { withSite } from '../app/site';
import type { Guest } from '../core/resource';
import { t } from '../texts/common';

/** Shows nothing for one guest: the title of the question names it. */
export function GuestNames({
    guests,
    note,
}: {
    guests: Guest[];
    note?: (guest: Guest) => ComponentChildren;
}) {
    if (guests.length < 2) return null;
    return (
        <ul class="guest-names" tabIndex={0} aria-label={t('guests')}>
            {guests.map((guest) => (
                <li>
                    <span class="grow ellipsis">{`${guest.name} (${withSite(guest.vmid, guest.site)})`}</span>
                    {note?.(guest)}
                </li>
            ))}
        </ul>
    );
}
