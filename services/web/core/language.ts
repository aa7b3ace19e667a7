// Chooses a language, and a text of its catalogue. The catalogues have the format i18next JSON v4.

export type Texts = Record<string, string>;
export type Values = Record<string, string | number>;

const pluralRules = new Map<string, Intl.PluralRules>();

function pluralForm(language: string, count: string | number | undefined): string {
    if (count === undefined) return 'other';
    if (!pluralRules.has(language)) pluralRules.set(language, new Intl.PluralRules(language));
    return pluralRules.get(language)!.select(Number(count));
}

/** A text with plural forms has one key for each form of its language, such as "guests_one" and "guests_other". */
export function findText(
    texts: Partial<Texts>,
    language: string,
    key: string,
    count?: string | number,
): string | undefined {
    if (Object.hasOwn(texts, key)) return texts[key];
    if (!Object.hasOwn(texts, `${key}_other`)) return undefined;
    return texts[`${key}_${pluralForm(language, count)}`] ?? texts[`${key}_other`];
}

/** A value in the place of {{name, term}} is an English phrase, which sayTerm() translates. */
export function fillIn(text: string, values: Values, sayTerm = (english: string) => english): string {
    return text.replace(/\{\{(\w+)(, term)?\}\}/g, (mark, name, isTerm) => {
        const value = String(values[name] ?? mark);
        return isTerm ? sayTerm(value) : value;
    });
}

/** The server's values have the names 1, 2, and so on. */
export function numberValues(values: string[]): Values {
    return Object.fromEntries(values.map((value, index) => [index + 1, value]));
}

/** Returns the first wish that has a catalogue. A wish is a browser's tag, or a value of the cluster's option. */
export function matchLanguage(wishes: readonly string[], known: string[]): string | undefined {
    const tags = wishes.map(
        (wish) => ({ kr: 'ko', ukr: 'uk' })[wish] ?? wish.replace('_', '-').toLowerCase(),
    );
    return tags
        .flatMap((tag) => [tag, tag.replace(/-.*/, '')])
        .map((tag) => known.find((code) => code.toLowerCase() === tag))
        .find(Boolean);
}
