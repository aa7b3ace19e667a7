// Deletes guests, after a question that the server's previews fill.
import { ApiError } from '../../app/api';
import { offerReturn } from '../../app/deleted-guests';
import { nameGuests, requestGuest, runForGuests } from '../../app/guest-calls';
import { go, path } from '../../app/router';
import { waitForTask } from '../../app/tasks';
import type { Params } from '../../core/request';
import type { Guest } from '../../core/resource';
import { isOn } from '../../core/schema';
import type { Row } from '../../forms/data';
import { ask } from '../../ui/dialog';
import { GuestNames } from '../../ui/guest-names';
import { previewed } from '../../ui/preview';
import { t as common } from '../../texts/common';
import { t } from '../../texts/guest';
import { t as dialogs } from '../../texts/guest-dialogs';

/** With force, one task learns its refusals, stops the guest and deletes it. */
function requestDeletion(guest: Guest, params: Params): Promise<unknown> {
    return requestGuest(guest, 'DELETE', '', {
        ...params,
        force: guest.status === 'stopped' ? undefined : 1,
    });
}

/** Proxmox VE lacks force for a VM. A protected VM keeps running, and its deletion is refused. */
async function deleteGuest(guest: Guest, params: Params): Promise<unknown> {
    try {
        return await requestDeletion(guest, params);
    } catch (error) {
        if (!(error instanceof ApiError && 'force' in error.fields)) throw error;
    }
    if (!isOn((await requestGuest<Row>(guest, 'GET', '/config')).protection))
        await waitForTask(await requestGuest(guest, 'POST', '/status/stop', { 'overrule-shutdown': true }));
    return requestGuest(guest, 'DELETE', '', params);
}

export default async function deleteGuests(guests: Guest[]): Promise<void> {
    const one = guests.length === 1;
    const options = await ask({
        title: t('deleteQuestion', { name: nameGuests(guests) }),
        verb: common('delete'),
        ...previewed({
            calls: guests.map((guest) => (params) => requestDeletion(guest, params)),
            name: one ? guests[0].name : String(guests.length),
            options: [
                { name: 'purge', label: one ? t('purge') : dialogs('purge'), checked: true },
                {
                    name: 'destroy-unreferenced-disks',
                    label: one ? t('destroyUnlisted') : dialogs('destroyUnlisted'),
                },
            ],
            fields: <GuestNames guests={guests} />,
        }),
    });
    if (!options) return;
    const params = Object.fromEntries(options) as Params;
    const deleted = await runForGuests(
        common('delete'),
        guests,
        (guest) => deleteGuest(guest, params),
        undefined,
        offerReturn,
    );
    const shown = /^\/guest\/(\d+)/.exec(path.peek())?.[1];
    if (deleted.some((guest) => String(guest.vmid) === shown)) go('/guests', { replace: true });
}
