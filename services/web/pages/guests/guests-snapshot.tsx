// Takes a snapshot of one guest or many.
import { nameGuests, requestGuest, runForGuests } from '../../app/guest-calls';
import { go } from '../../app/router';
import { placeOf, type Guest } from '../../core/resource';
import { ask } from '../../ui/dialog';
import { GuestNames } from '../../ui/guest-names';
import { t as actions } from '../../texts/guest-actions';
import { t } from '../../texts/guest-dialogs';

const hasMemory = (guest: Guest) => guest.type === 'qemu' && guest.status === 'running';

/** Such as "snap-20261227-0930", in local time. */
function proposeName(): string {
    const local = new Date(Date.now() - new Date().getTimezoneOffset() * 60_000).toISOString();
    return `snap-${local.slice(0, 16).replace(/[-:]/g, '').replace('T', '-')}`;
}

async function lacksSnapshots(guest: Guest): Promise<boolean> {
    const read = requestGuest<{ hasFeature: number }>(guest, 'GET', '/feature', { feature: 'snapshot' });
    return read.then(
        ({ hasFeature }) => !hasFeature,
        () => false,
    ); // the task then tells the reason
}

function Fields({ guests }: { guests: Guest[] }) {
    return (
        <>
            <label class="field">
                {t('snapshotName')}
                <input
                    name="snapname"
                    required
                    maxLength={40}
                    pattern="[A-Za-z][\w\-]+"
                    title={t('nameRule')}
                    autocomplete="off"
                    defaultValue={proposeName()}
                />
                <small>{t('nameRule')}</small>
            </label>
            <label class="field">
                {t('displayName')}
                <input name="display-name" maxLength={80} autocomplete="off" />
            </label>
            <label class="field">
                {t('description')}
                <input name="description" autocomplete="off" />
            </label>
            {guests.some(hasMemory) && (
                <label class="check">
                    <input type="checkbox" name="vmstate" />
                    {t('withMemory')}
                </label>
            )}
            <GuestNames guests={guests} />
        </>
    );
}

export default async function takeSnapshots(guests: Guest[]): Promise<void> {
    // That tab tells why the guest cannot have snapshots.
    if (guests.length === 1 && (await lacksSnapshots(guests[0])))
        return go(`${placeOf(guests[0])}/snapshots`);
    const verb = actions('snapshot');
    const title = `${verb} · ${nameGuests(guests)}`;
    const form = await ask({ title, verb, fields: <Fields guests={guests} />, harmless: true });
    if (!form) return;
    await runForGuests(verb, guests, (guest) =>
        requestGuest(guest, 'POST', '/snapshot', {
            snapname: form.get('snapname'),
            'display-name': String(form.get('display-name')).trim() || undefined,
            description: form.get('description') || undefined,
            vmstate: (form.has('vmstate') && hasMemory(guest)) || undefined,
        }),
    );
}
