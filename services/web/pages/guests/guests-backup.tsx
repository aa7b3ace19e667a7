// Backs up a selection of guests, with one task on each node.
import { call } from '../../app/api';
import { openPanelOf } from '../../app/guest-actions';
import { nameGuests } from '../../app/guest-calls';
import { resourcesOf } from '../../app/resources';
import { runTask } from '../../app/tasks';
import type { Guest } from '../../core/resource';
import { ask } from '../../ui/dialog';
import { GuestNames } from '../../ui/guest-names';
import { notify } from '../../ui/notices';
import { t as common } from '../../texts/common';
import { t as actions } from '../../texts/guest-actions';
import { t } from '../../texts/guest-dialogs';

function commonStorages(nodes: string[]): string[] {
    const usable = resourcesOf('storage').filter(({ content }) => content?.includes('backup'));
    const isOnAll = (name: string) =>
        nodes.every((node) => usable.some((storage) => storage.name === name && storage.node === node));
    return [...new Set(usable.map(({ name }) => name))].filter(isOnAll).sort();
}

function Fields({ guests, storages }: { guests: Guest[]; storages: string[] }) {
    return (
        <>
            <label class="field">
                {common('storage')}
                <select name="storage">
                    {storages.map((name) => (
                        <option value={name}>{name}</option>
                    ))}
                </select>
            </label>
            {guests.some(({ status }) => status === 'running') && (
                <label class="field">
                    {t('mode')}
                    <select name="mode">
                        <option value="snapshot">{t('modeSnapshot')}</option>
                        <option value="stop">{t('modeStop')}</option>
                    </select>
                </label>
            )}
            <GuestNames guests={guests} />
        </>
    );
}

export default async function backUpGuests(guests: Guest[]): Promise<void> {
    if (guests.length === 1) return openPanelOf(guests[0], 'backup');
    const nodes = [...new Set(guests.map(({ node }) => node))];
    const storages = commonStorages(nodes);
    if (!storages.length) return void notify(t('noStorage'), { failed: true });
    const verb = actions('backup');
    const fields = <Fields guests={guests} storages={storages} />;
    const form = await ask({ title: `${verb} · ${nameGuests(guests)}`, verb, fields, harmless: true });
    if (!form) return;
    for (const node of nodes) {
        const own = guests.filter((guest) => guest.node === node);
        const started = call('POST /nodes/{node}/vzdump', {
            node,
            vmid: own.map(({ vmid }) => vmid).join(','),
            storage: String(form.get('storage')),
            mode: form.get('mode') === 'stop' ? 'stop' : 'snapshot',
            compress: 'zstd',
            remove: false,
            'notes-template': '{{guestname}}',
        });
        void runTask(`${verb} · ${nameGuests(own)}`, started);
    }
}
