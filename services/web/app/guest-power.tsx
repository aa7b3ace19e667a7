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

async function isWanted(verb: Power, guests: Guest[]): Promise<boolean> {
    if (verb === 'start' || verb === 'resume') return true;
    // An owner may delete a guest that is off.
    const calls = (verb === 'stop' || verb === 'shutdown' ? guests.filter(({ owner }) => owner) : []).map(
        (guest) => (params: Params) => requestGuest(guest, 'POST', `/status/${verb}`, params),
    );
    const name = guests.length === 1 ? guests[0].name : String(guests.length);
    const fields = <GuestNames guests={guests} />;
    return confirm({
        title: t('question', { label: t(verb), guests: nameGuests(guests) }),
        verb: t(verb),
        text: t(`${verb}Loss`),
        fields,
        ...(calls.length > 0 &&
            (await import('../ui/preview')).previewed({
                calls,
                name,
                fields,
                hasOthers: calls.length < guests.length,
            })),
    });
}

export async function setPower(verb: Power, guests: Guest[]): Promise<void> {
    if (!(await isWanted(verb, guests))) return;
    if (verb === 'stop') noteOverruled(guests);
    const label = t(verb);
    const undo = verb === 'suspend' ? (done: Guest[]) => void setPower('resume', done) : undefined;
    const bulk = guests.length > 1 && bulkActionOf(verb, guests);
    const [command, params] = CALLS[verb] ?? [verb, {}];
    if (bulk) await runOnServer({ label, undo, ...bulk }, guests);
    else
        await runForGuests(
            label,
            guests,
            (guest) =>
                requestGuest(
                    guest,
                    'POST',
                    `/status/${command}`,
                    verb === 'stop' && isLimitedAt(guest.site) ? {} : params,
                ),
            undo,
        );
}
