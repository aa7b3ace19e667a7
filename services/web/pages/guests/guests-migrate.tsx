// Migrates a selection of guests.
import { openPanelOf } from '../../app/guest-actions';
import { runOnServer } from '../../app/guest-bulk';
import { nameGuests, requestGuest, runForGuests } from '../../app/guest-calls';
import { resourcesOf } from '../../app/resources';
import type { Guest } from '../../core/resource';
import { ask } from '../../ui/dialog';
import { t } from '../../texts/guest-actions';
import { t as nodes } from '../../texts/nodes';

async function moveTo(guest: Guest, target: string): Promise<unknown> {
    if (guest.node === target) return undefined;
    const live = guest.type === 'qemu' ? { online: true, 'with-local-disks': true } : { restart: true };
    return requestGuest(guest, 'POST', '/migrate', { target, ...(guest.status !== 'stopped' && live) });
}

export default async function migrateGuests(guests: Guest[]): Promise<void> {
    if (guests.length === 1) return openPanelOf(guests[0], 'migrate');
    const targets = resourcesOf('node').filter(
        ({ node, status }) => status === 'online' && guests.some((guest) => guest.node !== node),
    );
    const fields = (
        <label class="field">
            {nodes('target')}
            <select name="target" required>
                {targets
                    .map(({ node }) => node)
                    .sort()
                    .map((node) => (
                        <option value={node}>{node}</option>
                    ))}
            </select>
        </label>
    );
    const title = `${t('migrate')} · ${nameGuests(guests)}`;
    const form = await ask({ title, text: t('migrateText'), verb: t('migrate'), fields, harmless: true });
    if (!form) return;
    const homes = new Map(guests.map(({ id, node }) => [id, node]));
    const undo = (done: Guest[]) =>
        void runForGuests(t('migrate'), done, (guest) => moveTo(guest, homes.get(guest.id)!));
    const params = { target: form.get('target'), online: true, 'with-local-disks': true };
    await runOnServer({ label: t('migrate'), verb: 'migrate', params, undo }, guests);
}
