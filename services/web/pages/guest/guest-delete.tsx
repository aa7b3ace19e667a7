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
import { askForGuests } from '../../ui/guests-question';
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
    const agreed = await askForGuests(guests, {
        title: (named) => t('deleteQuestion', { name: nameGuests(named) }),
        verb: common('delete'),
        call: requestDeletion,
        options: [
            { name: 'purge', label: one ? t('purge') : dialogs('purge'), checked: true },
            {
                name: 'destroy-unreferenced-disks',
                label: one ? t('destroyUnlisted') : dialogs('destroyUnlisted'),
            },
        ],
    });
    if (!agreed) return;
    const deleted = await runForGuests(
        common('delete'),
        agreed.guests,
        (guest) => deleteGuest(guest, agreed.paramsOf(guest)),
        undefined,
        offerReturn,
    );
    const shown = /^\/guest\/(\d+)/.exec(path.peek())?.[1];
    if (deleted.some((guest) => String(guest.vmid) === shown)) go('/guests', { replace: true });
}
