// Turns a guest into a template, after a confirmation.
import { openPanelOf, refusalFor } from '../../app/guest-actions';
import { nameGuests, requestGuest, runForGuests } from '../../app/guest-calls';
import { go } from '../../app/router';
import { placeOf, type Guest } from '../../core/resource';
import { ask, confirm } from '../../ui/dialog';
import { t } from '../../texts/snapshots';

/** A guest with snapshots cannot become a template, but its clone has none. */
async function offerOtherWays(guest: Guest, title: string): Promise<void> {
    const otherVerb = refusalFor(guest, 'POST ~/clone') ? undefined : t('clone');
    const answer = await ask({
        title,
        text: t('templateNeedsNoSnapshots'),
        verb: t('showSnapshots'),
        otherVerb,
        harmless: true,
    });
    if (answer?.has('other')) openPanelOf(guest, 'clone');
    else if (answer) go(`${placeOf(guest)}/snapshots`);
}

export default async function makeTemplate(guests: Guest[]): Promise<void> {
    const title = t('templateQuestion', { name: nameGuests(guests) });
    const rows = await requestGuest<{ name: string }[]>(guests[0], 'GET', '/snapshot').catch(() => []);
    if (rows.some(({ name }) => name !== 'current')) return offerOtherWays(guests[0], title);
    if (!(await confirm({ title, verb: t('template'), text: t('templateText') }))) return;
    await runForGuests(t('template'), guests, (guest) => requestGuest(guest, 'POST', '/template'));
}
