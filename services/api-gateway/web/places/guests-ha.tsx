// Turns high availability on or off for one guest or many.
import { request } from '../app/api';
import { nameGuests, runForGuests } from '../app/guest-calls';
import type { Guest } from '../core/resource';
import { ask } from '../ui/dialog';
import { GuestNames } from '../ui/guest-names';
import { notifyError } from '../ui/notices';
import { t as actions } from '../texts/guest-actions';
import { t } from '../texts/guest-dialogs';

type Change = 'haOn' | 'haOff';

const sidOf = (guest: Guest) => `${guest.type === 'qemu' ? 'vm' : 'ct'}:${guest.vmid}`;

/** A stopped guest stays stopped. */
function applyChange(change: Change, guest: Guest): Promise<unknown> {
    const sid = sidOf(guest);
    if (change === 'haOff') return request('DELETE /cluster/ha/resources/{sid}', { sid });
    return request('POST /cluster/ha/resources', {
        sid,
        state: guest.status === 'stopped' ? 'stopped' : 'started',
    });
}

async function askAndChange(guests: Guest[]): Promise<void> {
    const managed = new Set(
        (await request<{ sid: string }[]>('GET /cluster/ha/resources')).map(({ sid }) => sid),
    );
    const isManaged = (guest: Guest) => managed.has(sidOf(guest));
    const affected = (change: Change) => guests.filter((guest) => isManaged(guest) === (change === 'haOff'));
    const changes = (['haOn', 'haOff'] as const).filter((change) => affected(change).length);
    const fields = (
        <>
            {changes.length > 1 && (
                <select name="change" aria-label={t('haChange')}>
                    {changes.map((change) => (
                        <option value={change}>{t(change)}</option>
                    ))}
                </select>
            )}
            <GuestNames guests={guests} note={(guest) => t(isManaged(guest) ? 'haIsOn' : 'haIsOff')} />
        </>
    );
    const title = `${actions('ha')} · ${nameGuests(guests)}`;
    const verb = t(changes.length > 1 ? 'apply' : changes[0]);
    const form = await ask({ title, verb, text: t('haText'), fields, harmless: changes[0] === 'haOn' });
    if (!form) return;
    const change = (form.get('change') as Change | null) ?? changes[0];
    await runForGuests(t(change), affected(change), (guest) => applyChange(change, guest));
}

export default function changeHa(guests: Guest[]): Promise<void> {
    return askAndChange(guests).catch((error) => notifyError(error, actions('ha')));
}
