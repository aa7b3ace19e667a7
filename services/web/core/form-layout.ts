// Decides which inputs a form shows first, and which help texts are worth showing.
import { formatProperty, parseProperty } from './property';
import type { Fields, Values } from './schema';

export const VISIBLE_MAX = 8;

/** Splits the inputs into those in plain sight and the advanced ones. A required input is always in sight. */
export function splitInputs(
    all: string[],
    wanted: (name: string) => boolean,
    required: (name: string) => boolean,
): [visible: string[], advanced: string[]] {
    const room = Math.max(0, VISIBLE_MAX - all.filter(required).length);
    const optional = all.filter((name) => wanted(name) && !required(name)).slice(0, room);
    const isVisible = (name: string) => required(name) || optional.includes(name);
    return [all.filter(isVisible), all.filter((name) => !isVisible(name))];
}

const FILLER =
    /^(a|an|the|of|to|in|for|on|its?|this|is|and|or|as|with|by|from|that|whether|new|use|enable|number|name|id|setting|guest|vm|container|user|job|text|free|s)$/;

function stems(text: string): string[] {
    const words = text.toLowerCase().match(/[a-z0-9]+/g) ?? [];
    return words.filter((word) => !FILLER.test(word.replace(/(..)s$/, '$1'))).map((word) => word.slice(0, 5));
}

/** Tells whether an English help text has at least two words that the label lacks. */
export function addsToLabel(help: string, label: string): boolean {
    const known = stems(label);
    return stems(help).filter((stem) => !known.includes(stem)).length > 1;
}

/** Returns the parts of a property string under names such as "net0.bridge". */
export function spreadParts(name: string, text: string, parts: Fields): Values {
    const pairs = Object.entries(parseProperty(text, parts));
    return Object.fromEntries(pairs.map(([part, value]) => [`${name}.${part}`, value]));
}

/** The opposite of spreadParts(). The text of the property string stays as it is while no part differs. */
export function joinParts(name: string, values: Values, parts: Fields): string {
    const before = parseProperty(values[name] ?? '', parts);
    const own = Object.entries(values).filter(([key]) => key.startsWith(`${name}.`));
    const after = {
        ...before,
        ...Object.fromEntries(own.map(([key, text]) => [key.slice(name.length + 1), text])),
    };
    const text = formatProperty(after, parts);
    return text === formatProperty(before, parts) ? (values[name] ?? '') : text;
}

/** Returns the settings that only the other types have, for `absent`. */
export function ofOtherTypes(settings: Record<string, string[]>, type: string): string[] {
    return Object.values(settings)
        .flat()
        .filter((name) => !settings[type]?.includes(name));
}
