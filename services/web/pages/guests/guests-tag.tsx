// Adds and removes tags of guests.
import { nameGuests, requestGuest, runForGuests } from '../../app/guest-calls';
import { splitTags, type Guest } from '../../core/resource';
import { editTags, sameTags } from '../../core/tags';
import { t as dialogs } from '../../texts/guest-dialogs';
import { ask } from '../../ui/dialog';
import { t as common } from '../../texts/common';
import { t } from '../../texts/guest-actions';

const TAGS = String.raw`[;, ]*(\w[\w+.\-]*([;, ]+|$))*`;

/** Returns the tags that the guest had before. */
async function changeTags(guest: Guest, change: (tags: string[]) => string[]): Promise<string[]> {
    const config = await requestGuest<{ tags?: string; digest: string }>(guest, 'GET', '/config');
    const before = splitTags(config.tags ?? '');
    const tags = [...new Set(change(before))].join(';');
    await requestGuest(guest, 'PUT', '/config', {
        digest: config.digest,
        ...(tags ? { tags } : { delete: 'tags' }),
    });
    return before;
}

export default async function tagGuests(guests: Guest[]): Promise<void> {
    const fields = (['addTags', 'removeTags'] as const).map((name) => (
        <label class="field">
            {t(name)}
            <input
                name={name}
                pattern={TAGS}
                title={dialogs('tagRule')}
                autocomplete="off"
                autocapitalize="none"
            />
            {name === 'addTags' && <small>{dialogs('tagRule')}</small>}
        </label>
    ));
    const form = await ask({
        title: `${t('tag')} · ${nameGuests(guests)}`,
        verb: common('save'),
        fields,
        harmless: true,
    });
    if (!form) return;
    const [added, removed] = ['addTags', 'removeTags'].map((name) => splitTags(String(form.get(name))));
    const change = (tags: string[]) => editTags(tags, added, removed);
    const before = new Map<string, string[]>();
    const takeBack = (guest: Guest) =>
        changeTags(guest, (now) => {
            const old = before.get(guest.id)!;
            if (sameTags(now, change(old))) return old;
            throw new Error(
                dialogs('tagsChanged', { now: now.join(', ') || '–', old: old.join(', ') || '–' }),
            );
        });
    const undo = (done: Guest[]) => void runForGuests(`${common('undo')} · ${t('tag')}`, done, takeBack);
    await runForGuests(
        t('tag'),
        guests,
        async (guest) => before.set(guest.id, await changeTags(guest, change)),
        undo,
    );
}
