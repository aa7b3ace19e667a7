// Finds deleted guests, and words in the notes and in the manual. The hits appear when their answers arrive.
import { signal } from '@preact/signals';
import { call } from '../app/api';
import { go } from '../app/router';
import { MANUAL } from '../core/help';
import { searchManual, sectionsOf, type ManualIndex, type ManualSection } from '../core/manual-search';
import { t } from '../texts/search';
import { Icon } from '../ui/icon';
import type { Hit } from './search-hits';

const TYPING_MS = 250;
const MAX_DELETED = 4;
const MAX_NOTES = 4;
const MAX_SECTIONS = 3;
const MIN_LENGTH = 2;

type Hits = Record<'deleted' | 'notes' | 'manual', Hit[]>;
const NO_HITS: Hits = { deleted: [], notes: [], manual: [] };

const found = signal({ text: '', ...NO_HITS });
let asked = '';
let timer = 0;
let sections: Promise<ManualSection[]> | undefined;

/** The index is a script. A node without the manual has none; the next search then tries again. */
function loadManual(): Promise<ManualSection[]> {
    return (sections ??= new Promise((resolve) => {
        const script = document.createElement('script');
        script.src = `${MANUAL}search-index.js`;
        script.onload = () =>
            resolve(sectionsOf((window as unknown as { manualIndex: ManualIndex }).manualIndex));
        script.onerror = () => {
            sections = undefined;
            script.remove();
            resolve([]);
        };
        document.head.append(script);
    }));
}

async function findInManual(text: string): Promise<Hit[]> {
    return searchManual(await loadManual(), text)
        .slice(0, MAX_SECTIONS)
        .map(({ address, page, title }) => ({
            icon: <Icon name="book" tone="off" />,
            label: page === title ? title : `${page} › ${title}`,
            detail: t('manual'),
            run: () => void open(MANUAL + address, '_blank', 'noopener'),
        }));
}

async function findInNotes(search: string): Promise<Hit[]> {
    const rows = await call('GET /cluster/notes', {
        search,
        limit: MAX_NOTES,
    }).catch(() => []);
    return rows.map((row) => ({
        icon: <Icon name="edit" tone="off" />,
        label: `${row['display-name'] || row.name || row.vmid}: ${row.excerpt}`,
        detail: t('notes'),
        run: () => go(`/guest/${row.vmid}`),
    }));
}

async function findDeleted(text: string): Promise<Hit[]> {
    const { nameOfSaved, placeOfSaved, readDeletedGuests } = await import('../app/deleted-guests');
    const wanted = text.toLowerCase();
    return (await readDeletedGuests())
        .filter((row) => row.vmid && `${nameOfSaved(row)} ${row.name ?? ''}`.toLowerCase().includes(wanted))
        .slice(0, MAX_DELETED)
        .map((row) => ({
            icon: <Icon name="trash" tone="off" />,
            label: nameOfSaved(row),
            detail: t('deletedGuest'),
            run: () => go(row['id-taken'] ? placeOfSaved(row) : `/guest/${row.vmid}`),
        }));
}

function ask(text: string): void {
    const keep = (part: keyof Hits) => (hits: Hit[]) => {
        if (text === asked) found.value = { ...found.peek(), [part]: hits };
    };
    found.value = { text, ...NO_HITS };
    findDeleted(text).then(keep('deleted'), console.warn);
    void findInNotes(text).then(keep('notes'));
    void findInManual(text).then(keep('manual'));
}

/** Asks once the text has stopped changing, and subscribes the caller to the answers. '' forgets them. */
export function textHits(text: string): Hits {
    if (text !== asked) {
        asked = text;
        clearTimeout(timer);
        if (text.length >= MIN_LENGTH) timer = setTimeout(() => ask(text), TYPING_MS);
    }
    return found.value.text === text ? found.value : NO_HITS;
}
