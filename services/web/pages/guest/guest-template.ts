// Turns a guest into a template, after a confirmation.
import { nameGuests, requestGuest, runForGuests } from '../../app/guest-calls';
import type { Guest } from '../../core/resource';
import { confirm } from '../../ui/dialog';
import { t } from '../../texts/snapshots';

export default async function makeTemplate(guests: Guest[]): Promise<void> {
    const title = t('templateQuestion', { name: nameGuests(guests) });
    if (!(await confirm({ title, verb: t('template'), text: t('templateText') }))) return;
    await runForGuests(t('template'), guests, (guest) => requestGuest(guest, 'POST', '/template'));
}
