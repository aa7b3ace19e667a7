// Changes the power state of guests. It asks first wherever a guest stops serving.
import type { Params } from '../core/request';
import type { Guest } from '../core/resource';
import { confirm } from '../ui/dialog';
import { GuestNames } from '../ui/guest-names';
import { t } from '../texts/guest-actions';
import { runOnServer, type BulkAction } from './guest-bulk';
import { nameGuests, noteOverruled, requestGuest, runForGuests } from './guest-calls';
import { isLocal } from './site';
import { isLimitedAt } from './sites';

export type Power = 'start' | 'resume' | 'shutdown' | 'reboot' | 'suspend' | 'hibernate' | 'reset' | 'stop';

const CALLS: Partial<Record<Power, [string, Params]>> = {
    hibernate: ['suspend', { todisk: true }],
    stop: ['stop', { 'overrule-shutdown': true }],
};

/** The server pauses only VMs in bulk. Without force-stop=0 it would cut the power of a slow guest. */
function bulkActionOf(verb: Power, guests: Guest[]): Pick<BulkAction, 'verb' | 'params'> | undefined {
    if (verb === 'start') return { verb };
    if (verb === 'shutdown') return { verb, params: { 'force-stop': false } };
    if (!isLocal || guests.some(({ site }) => site)) return undefined;
    if (verb === 'hibernate') return { verb: 'suspend', params: { 'to-disk': true } };
    return verb === 'suspend' && guests.every(({ type }) => type === 'qemu') ? { verb } : undefined;
}

interface Agreed {
    guests: Guest[];
    /** Binds the call for a guest to its preview. */
    paramsOf?: (guest: Guest) => Params;
}

/** Resolves to the guests that the user has agreed to. */
async function askFor(verb: Power, guests: Guest[]): Promise<Agreed> {
    if (verb === 'start' || verb === 'resume') return { guests };
    const title = (named: Guest[]) => t('question', { label: t(verb), guests: nameGuests(named) });
    const words = { verb: t(verb), text: t(`${verb}Loss`) };
    // An owner may delete a guest that is off.
    const checked = verb === 'stop' || verb === 'shutdown' ? guests.filter(({ owner }) => owner) : [];
    if (checked.length === 0) {
        const fields = <GuestNames guests={guests} />;
        return { guests: (await confirm({ ...words, title: title(guests), fields })) ? guests : [] };
    }
    const { askForGuests } = await import('../ui/guests-question');
    const call = (guest: Guest, params: Params) => requestGuest(guest, 'POST', `/status/${verb}`, params);
    return (await askForGuests(guests, { ...words, title, call, checked })) ?? { guests: [] };
}

export async function setPower(verb: Power, selected: Guest[]): Promise<void> {
    const { guests, paramsOf } = await askFor(verb, selected);
    if (guests.length === 0) return;
    if (verb === 'stop') noteOverruled(guests);
    const label = t(verb);
    const undo = verb === 'suspend' ? (done: Guest[]) => void setPower('resume', done) : undefined;
    // A task for many guests takes no digests.
    const bulk = guests.length > 1 && !paramsOf && bulkActionOf(verb, guests);
    const [command, params] = CALLS[verb] ?? [verb, {}];
    if (bulk) await runOnServer({ label, undo, ...bulk }, guests);
    else
        await runForGuests(
            label,
            guests,
            (guest) =>
                requestGuest(guest, 'POST', `/status/${command}`, {
                    ...(verb === 'stop' && isLimitedAt(guest.site) ? {} : params),
                    ...paramsOf?.(guest),
                }),
            undo,
        );
}
