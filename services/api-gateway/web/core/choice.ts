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
