// Gives forms the generated description of the API, with labels and help in the user's language.
import generated from '../forms.api.json';
import type { Choice, Option } from '../core/choice';
import { addsToLabel } from '../core/form-layout';
import { stemOf, toText, type Field, type Fields, type MethodSchema } from '../core/schema';

import { t as hints } from '../texts/hints';
import { t as labels } from '../texts/labels';
import { valueWords } from '../texts/values';
import { translation } from '../words/words';

// The build gives the files NAME.api.json as text. pack_forms() in build.py writes this one.
const packed = JSON.parse(generated as unknown as string) as {
    methods: Record<string, Omit<MethodSchema, 'fields'> & { fields: Record<string, number> }>;
    fields: Field[];
    parts: Record<string, Fields>;
};

const unpacked = new Map<string, MethodSchema>();
const translatedHelp = translation('api', 'forms');

export function hasForm(method: string): boolean {
    return Object.hasOwn(packed.methods, method);
}

/** `method` is a verb and a path, such as "POST /storage". It must exist; see hasForm(). */
export function schemaOf(method: string): MethodSchema {
    if (!unpacked.has(method) && hasForm(method)) unpacked.set(method, unpack(method));
    return unpacked.get(method)!;
}

// The API describes these settings as plain text, but they are property strings.
const COUNT: Field = { type: 'integer', default: 0 };
const MORE_PARTS: Record<string, Fields> = {
    startup: { order: { type: 'integer', defaultKey: true }, up: COUNT, down: { type: 'integer' } },
    'snapshot-schedule': { hourly: COUNT, daily: COUNT, weekly: COUNT, monthly: COUNT },
    'user-tag-access': {
        'user-allow': { type: 'string', values: ['none', 'list', 'existing', 'free'], default: 'free' },
        'user-allow-list': { type: 'string' },
    },
};
Object.assign(packed.parts, MORE_PARTS);

// The API checks these parameters by a pattern or in a handler. core/name-rules.ts has their rules.
const MORE_FORMATS = { tokenid: 'token-name', dport: 'ports', sport: 'ports' };

function unpack(method: string): MethodSchema {
    const positions = Object.entries(packed.methods[method].fields);
    const fields = Object.fromEntries(positions.map(([name, at]) => [name, { ...packed.fields[at] }]));
    for (const name of Object.keys(MORE_PARTS)) if (fields[name]) fields[name].parts ??= name;
    for (const [name, format] of Object.entries(MORE_FORMATS))
        if (fields[name]) fields[name].format ??= format;
    if (fields.url && method.includes('/webhook')) fields.url.format ??= 'http-url';
    if (fields.port?.type === 'integer') fields.port.max ??= 65535;
    return { ...packed.methods[method], fields };
}

export function partsOf(field: Field | undefined): Fields {
    return field?.parts ? packed.parts[field.parts] : {};
}

/** Returns the keys for a name in the tables of words, best first: "net0.model" has "net.model" and "model". */
export function keysOf(name: string): string[] {
    const [whole, part] = name.split('.');
    return part ? [`${stemOf(whole)}.${part}`, part] : [name, stemOf(name)];
}

const valuesOf = (name: string) => keysOf(name).map(valueWords).find(Boolean);

export function labelOf(name: string): string {
    const key = keysOf(name).find(labels.has);
    if (!key) return name.replace(/.*\./, '');
    const isNumbered = !name.includes('.') && key !== name;
    return isNumbered ? `${labels.known(key)} (${name})` : labels.known(key);
}

/** Returns a value of a parameter in words, such as "Linux" for "l26". An unknown value stays as it is. */
export function wordFor(name: string, value: string): string {
    const table = valuesOf(name);
    return table && Object.hasOwn(table, value) ? table[value] : value;
}

export function optionOf(name: string, choice: Choice): Option {
    return typeof choice === 'string' ? { value: choice, label: wordFor(name, choice) } : choice;
}

/** Returns in words what holds while a parameter is not set; '' if that is unknown. */
export function effectiveOf(name: string, field: Field | undefined): string {
    const word = wordFor(name, '');
    if (word || field?.default === undefined) return word;
    return wordFor(name, toText(field.default));
}

/** Returns the help of a parameter, unless it only repeats the label. */
export function usefulHelp(name: string, field: Field): string {
    const hint = keysOf(name).find(hints.has);
    if (hint) return hints.known(hint);
    if (field.values && valuesOf(name)) return ''; // the words of its values say it better
    const label = labels.english[keysOf(name).find(labels.has) ?? ''] ?? '';
    return addsToLabel(field.help ?? '', `${name} ${label}`) ? helpOf(field) : '';
}

/** The translation is keyed by the English text, so a changed text falls back to English. */
export function helpOf({ help = '' }: Field): string {
    return Object.hasOwn(translatedHelp(), help) ? translatedHelp()[help]! : help;
}
