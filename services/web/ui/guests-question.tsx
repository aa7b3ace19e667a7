// The question before an action on one guest or many, filled by the server's previews.
import { computed } from '@preact/signals';
import type { Params } from '../core/request';
import type { Guest } from '../core/resource';
import { t } from '../texts/common';
import { ask } from './dialog';
import { GuestNames } from './guest-names';
import { bound, previewed, type PreviewedOption } from './preview';

export interface GuestsQuestion {
    title: (guests: Guest[]) => string;
    verb: string;
    text?: string;
    call: (guest: Guest, params: Params) => Promise<unknown>;
    /** The guests that need a preview; by default all. */
    checked?: Guest[];
    options?: PreviewedOption[];
}

const wordToType = (guests: Guest[]) => (guests.length === 1 ? guests[0].name : String(guests.length));

/**
 * Resolves to the guests that the question has not listed as refused, or to null if the user cancels. Act only on
 * these, because the action on them can end the reason of a refusal, as the deletion of a linked clone does.
 * `paramsOf` returns the chosen options and the digest of a guest's preview.
 */
export async function askForGuests(guests: Guest[], question: GuestsQuestion) {
    const { title, verb, text, call, checked = guests, options } = question;
    const accepted = computed((): Guest[] => {
        const refused = new Set(preview.live?.value.refused?.map((index) => checked[index]));
        return guests.filter((guest) => !refused.has(guest));
    });
    const Names = () => {
        const acting = new Set(accepted.value);
        return (
            <GuestNames
                guests={guests}
                note={(guest) => !acting.has(guest) && <b class="warn">{t('refused')}</b>}
            />
        );
    };
    const preview = previewed({
        calls: checked.map((guest) => (params) => call(guest, params)),
        name: wordToType(guests),
        options,
        fields: <Names />,
        hasOthers: checked.length < guests.length,
    });
    const live = computed(() => {
        const parts = preview.live?.value;
        const named = accepted.value.length > 0 ? accepted.value : guests;
        return { ...parts, title: title(named), typeName: parts?.typeName && wordToType(named) };
    });
    const form = await ask({ title: title(guests), verb, text, ...preview, live });
    if (!form) return null;
    const places = new Map(checked.map(({ id, site }, index) => [`${site} ${id}`, index]));
    const chosen = (options ?? []).filter(({ name }) => form.has(name)).map(({ name }) => [name, 1]);
    const paramsOf = ({ id, site }: Guest): Params => ({
        ...Object.fromEntries(chosen),
        ...bound(preview, places.get(`${site} ${id}`) ?? -1),
    });
    return { guests: accepted.peek(), paramsOf };
}
