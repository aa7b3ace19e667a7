// Removes the lock of a guest, after a confirmation.
import { nameGuests, requestGuest, runForGuests } from '../../app/guest-calls';
import type { Guest } from '../../core/resource';
import { confirm } from '../../ui/dialog';
import { t } from '../../texts/guest-actions';

function removeLock(guest: Guest): Promise<unknown> {
    return requestGuest(guest, 'PUT', '/config', {
        delete: 'lock',
        skiplock: guest.type === 'qemu' || undefined,
    });
}

export default async function unlockGuest(guests: Guest[]): Promise<void> {
    const title = t('question', { label: t('unlock'), guests: nameGuests(guests) });
    if (
        await confirm({
            title,
            verb: t('unlock'),
            text: t(guests[0].lock === 'standby' ? 'unlockStandby' : 'unlockLoss'),
        })
    )
        await runForGuests(t('unlock'), guests, removeLock);
}
