// Turns high availability on or off for one guest or many.
import { request } from '../../app/api';
import { nameGuests, runForGuests } from '../../app/guest-calls';
import { go } from '../../app/router';
import { runEach } from '../../core/bulk';
import { placeOf, type Guest } from '../../core/resource';
import { ask } from '../../ui/dialog';
import { GuestNames } from '../../ui/guest-names';
import { notifyError } from '../../ui/notices';
import { t as actions } from '../../texts/guest-actions';
import { t } from '../../texts/guest-dialogs';
import { checkGuest, sidOf } from '../ha/ha-remedies';

type Change = 'haOn' | 'haOff';

const CALLS_AT_ONCE = 6;

/** A stopped guest stays stopped. */
function applyChange(change: Change, guest: Guest, acceptsLocal: boolean): Promise<unknown> {
    const sid = sidOf(guest);
    if (change === 'haOff') return request('DELETE /cluster/ha/resources/{sid}', { sid });
    return request('POST /cluster/ha/resources', {
        sid,
        state: guest.status === 'stopped' ? 'stopped' : 'started',
        'local-disks': acceptsLocal || undefined,
    });
}

/** Returns the guests with disks that no other node has. If a check fails, the change tells the reason. */
async function findLocal(guests: Guest[]): Promise<Set<Guest>> {
    const local = new Set<Guest>();
    await runEach(
        guests,
        CALLS_AT_ONCE,
        async (guest) => (await checkGuest(guest))['local-storages'] && local.add(guest),
    );
    return local;
}

async function askAndChange(guests: Guest[]): Promise<void> {
    const managed = new Set(
        (await request<{ sid: string }[]>('GET /cluster/ha/resources')).map(({ sid }) => sid),
    );
    const isManaged = (guest: Guest) => managed.has(sidOf(guest));
    const affected = (change: Change) => guests.filter((guest) => isManaged(guest) === (change === 'haOff'));
    const changes = (['haOn', 'haOff'] as const).filter((change) => affected(change).length);
    const local = await findLocal(affected('haOn'));
    if (guests.length === 1 && local.size === 1) return go(`${placeOf(guests[0])}?action=failover`);
    const noteOf = (guest: Guest) =>
        t(isManaged(guest) ? 'haIsOn' : local.has(guest) ? 'haIsLocal' : 'haIsOff');
    const fields = (
        <>
            {changes.length > 1 && (
                <select name="change" aria-label={t('haChange')}>
                    {changes.map((change) => (
                        <option value={change}>{t(change)}</option>
                    ))}
                </select>
            )}
            <GuestNames guests={guests} note={noteOf} />
            {local.size > 0 && (
                <>
                    <p>{t('haLocalText', { count: local.size })}</p>
                    <label class="check">
                        <input type="checkbox" name="accept" />
                        {t('haAccept')}
                    </label>
                </>
            )}
        </>
    );
    const title = `${actions('ha')} · ${nameGuests(guests)}`;
    const verb = t(changes.length > 1 ? 'apply' : changes[0]);
    const form = await ask({ title, verb, text: t('haText'), fields, harmless: changes[0] === 'haOn' });
    if (!form) return;
    const change = (form.get('change') as Change | null) ?? changes[0];
    const chosen = affected(change).filter((guest) => form.has('accept') || !local.has(guest));
    await runForGuests(t(change), chosen, (guest) => applyChange(change, guest, local.has(guest)));
}

export default function changeHa(guests: Guest[]): Promise<void> {
    return askAndChange(guests).catch((error) => notifyError(error, actions('ha')));
}
