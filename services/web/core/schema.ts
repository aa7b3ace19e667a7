// The description of parameters that the generator writes to forms.api.json, and lookups in it.

export interface Field {
    type: 'string' | 'integer' | 'number' | 'boolean';
    help?: string;
    required?: boolean;
    values?: string[];
    default?: string | number | boolean;
    min?: number;
    max?: number;
    maxLength?: number;
    format?: string;
    unit?: string;
    secret?: boolean;
    /** The API answers "not implemented" to any value but the default. */
    unbuilt?: boolean;
    /** The parameter is repeated, once for each item. */
    list?: boolean;
    /** Set for a numbered parameter: `net` stands for net0 to net{maxIndex}. */
    maxIndex?: number;
    /** Set for a property string: the name of its table of parts. */
    parts?: string;
    defaultKey?: boolean;
    keyAlias?: string;
    aliases?: string[];
    /** The values of `type` that have this parameter. Not set: all. */
    forTypes?: string[];
    /** A change of the setting needs one of these privileges. */
    privileges?: string[];
}

export type Fields = Record<string, Field>;

/** The content of a form. Every value is text, as on the wire; '' means not set. */
export type Values = Record<string, string>;

export interface MethodSchema {
    command: string;
    /** Only the methods of the guest agent have one. */
    summary?: string;
    task: boolean;
    fields: Fields;
}

/** Returns "net" for "net12". */
export function stemOf(name: string): string {
    return name.replace(/\d+$/, '');
}

/** Finds a parameter, also a numbered one such as net0. */
export function fieldOf(fields: Fields, name: string): Field | undefined {
    if (Object.hasOwn(fields, name) && fields[name].maxIndex === undefined) return fields[name];
    const stem = stemOf(name);
    const numbered = stem !== name && Object.hasOwn(fields, stem) && fields[stem].maxIndex !== undefined;
    return numbered ? fields[stem] : undefined;
}

/** Returns the first name of a numbered parameter that is not in use, or undefined if all are. */
export function freeSlot(fields: Fields, stem: string, used: string[]): string | undefined {
    for (let index = 0; index <= (fields[stem]?.maxIndex ?? -1); index++) {
        if (!used.includes(stem + index)) return stem + index;
    }
    return undefined;
}

export function appliesTo(field: Field, type: string | undefined): boolean {
    return field.forTypes === undefined || field.forTypes.includes(type ?? '');
}

/** Returns the values of `type` that have settings. A type without any is not implemented. */
export function typesOf(fields: Fields): string[] {
    return [...new Set(Object.values(fields).flatMap((field) => field.forTypes ?? []))];
}

export function isOn(value: unknown): boolean {
    return /^(1|true|yes|on)$/i.test(String(value));
}

/** Converts a value of an answer to the text that a request takes. */
export function toText(value: unknown): string {
    if (value === undefined || value === null) return '';
    if (typeof value === 'boolean') return value ? '1' : '0';
    return Array.isArray(value) ? value.map(toText).join(',') : String(value);
}

export function toValues(source: object): Values {
    return Object.fromEntries(Object.entries(source).map(([name, value]) => [name, toText(value)]));
}

export function splitList(text: string): string[] {
    return text.split(/[,;\s]+/).filter(Boolean);
}
