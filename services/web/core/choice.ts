// The entries of a picker, and the search in them.

export interface Option {
    value: string;
    label: string;
    /** A second line, such as a size or an address. The search reads it too. */
    detail?: string;
}

export type Choice = string | Option;

/** Returns the options that contain every word of the text. Those that begin with the text come first. */
export function searchOptions(options: Option[], text: string): Option[] {
    const wanted = text.trim().toLowerCase();
    const words = wanted.split(/\s+/);
    const found = options.filter(({ value, label, detail = '' }) => {
        const all = `${value} ${label} ${detail}`.toLowerCase();
        return words.every((word) => all.includes(word));
    });
    const begins = ({ value, label }: Option) =>
        [value, label].some((name) => name.toLowerCase().startsWith(wanted));
    return [...found.filter(begins), ...found.filter((option) => !begins(option))];
}

/** Returns the option that has the text as its value or label. */
export function findOption(options: Option[], text: string): Option | undefined {
    return options.find(({ value }) => value === text) ?? options.find(({ label }) => label === text);
}

/** Keeps one of the options that look alike: the chosen one, or else the first that is not a legacy number. */
export function distinctOptions(options: Option[], value: string): Option[] {
    const rank = (option: Option) => (option.value === value ? 2 : /^\d+$/.test(option.value) ? 0 : 1);
    const kept = new Map<string, Option>();
    for (const option of options) {
        const looks = `${option.label}\n${option.detail ?? ''}`;
        if (!kept.has(looks) || rank(option) > rank(kept.get(looks)!)) kept.set(looks, option);
    }
    return [...kept.values()];
}

/** Returns the option that says the same as leaving the input empty. `effective` is a value or its label. */
export function findDefault(options: Option[], effective: string): Option | undefined {
    const isSame = (text: string) => text.toLowerCase() === effective.toLowerCase();
    return options.find(({ label }) => isSame(label)) ?? options.find(({ value }) => isSame(value));
}
