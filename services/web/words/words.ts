// Gives each area its texts in the user's language. catalogues.py makes the modules that call this one.
import { effect, signal } from '@preact/signals';
import { chosenLanguage } from '../app/settings';
import { findText, fillIn, type Texts, type Values } from '../core/language';
import { catalogues, type Part } from '../texts/languages';

export type { Values };

/** The language that the page shows. It follows the user's choice once the texts have arrived. */
export const language = signal('en');

const translated = signal<Record<string, Texts | undefined>>({});
const neededParts = signal<Part[]>([]);
const downloads = new Map<string, Promise<object>>();
let arrival = Promise.resolve();

/** A part that fails to load stays English. */
function download(code: string, part: Part): Promise<object> {
    const key = `${code} ${part}`;
    const load = async () => JSON.parse((await catalogues[code].parts![part]()).default as string) as object;
    const fail = (error: unknown) => (console.warn(error), downloads.delete(key), {});
    if (!downloads.has(key)) downloads.set(key, load().catch(fail));
    return downloads.get(key)!;
}

async function translate(code: string, parts: Part[]): Promise<void> {
    const current = arrival;
    const texts = await Promise.all(catalogues[code].parts ? parts.map((part) => download(code, part)) : []);
    await current;
    translated.value = Object.assign({}, ...texts);
    document.documentElement.lang = language.value = code;
}

effect(() => {
    const code = Object.hasOwn(catalogues, chosenLanguage.value) ? chosenLanguage.value : 'en';
    arrival = translate(code, neededParts.value);
});

/** Waits until all loaded code has its texts, so that no English flashes up. Never throws. */
export function textsArrived(): Promise<void> {
    return arrival;
}

/** Returns a function that reads the translation of an area. */
export function translation<Shape = Texts>(area: string, part: Part): () => Partial<Shape> {
    if (!neededParts.peek().includes(part)) neededParts.value = [...neededParts.peek(), part];
    return () => (translated.value[area] ?? {}) as Partial<Shape>;
}

type Stem<Key> = Key extends `${infer Word}_${'one' | 'other'}` ? Word : Key;

/** Makes the function t() of an area. The value `count` chooses among the plural forms of a text. */
export function words<Key extends string>(area: string, part: Part, english: Record<Key, string>) {
    const own = translation(area, part);
    const say = (key: string, values: Values = {}): string | undefined => {
        const { count } = values;
        const text = findText(own(), language.value, key, count) ?? findText(english, 'en', key, count);
        const shown =
            typeof count === 'number' ? { ...values, count: count.toLocaleString(language.value) } : values;
        return text && fillIn(text, shown);
    };
    const t = (key: Stem<Key>, values?: Values): string => say(key, values)!;
    /** Translates a word from the API, such as a state. An unknown word stays as it is. */
    t.known = (word: string): string => say(word) ?? word;
    t.has = (word: string): boolean => findText(english, 'en', word) !== undefined;
    t.english = english as Texts;
    return t;
}

/** Makes a function that returns a table of two levels, such as the words for the values of each parameter. */
export function tableOf(area: string, part: Part, english: Record<string, Texts>) {
    const own = translation<typeof english>(area, part);
    return (name: string): Texts | undefined =>
        Object.hasOwn(english, name) ? { ...english[name], ...own()[name] } : undefined;
}

type Inputs = Record<string, string | { label?: string; help?: string }>;

/** Makes a function that returns `labels` and `help` for a form. An input without help here shows none. */
export function inputTexts(area: string, part: Part, group: string, english: Inputs) {
    const own = translation<Record<string, Inputs>>(area, part);
    const read = (input: Inputs[string] | undefined, what: 'label' | 'help') =>
        typeof input === 'string' ? { label: input, help: '' }[what] : input?.[what];
    const column = (what: 'label' | 'help') =>
        Object.fromEntries(
            Object.entries(english).map(([name, input]) => [
                name,
                read(own()[group]?.[name], what) || read(input, what) || '',
            ]),
        );
    return () => ({ labels: column('label'), help: column('help') });
}
