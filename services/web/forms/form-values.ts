// Computes the inputs and the content of a form from its description and the user's edits.
import { joinParts, spreadParts } from '../core/form-layout';
import { appliesTo, fieldOf, type Fields, type Values } from '../core/schema';
import { inOwnUnit } from '../core/units';
import { partsOf, schemaOf } from './schema';
import type { FormSpec, FormState } from './use-form';

/** A value, or a function that derives it from the content of the form. */
export type Derived<T> = T | ((values: Values) => T);

export function derive<T extends object>(source: Derived<T> | undefined, values: Values): T | undefined {
    return typeof source === 'function' ? source(values) : source;
}

/** Returns the parameters of the method, the parts of its spread property strings, and the extra inputs. */
export function inputsOf(spec: FormSpec): Fields {
    const { fields } = schemaOf(spec.method);
    const parts = (spec.spread ?? []).flatMap((name) =>
        Object.entries(partsOf(fieldOf(fields, name))).map(([part, field]) => [`${name}.${part}`, field]),
    );
    return { ...fields, ...Object.fromEntries(parts), ...spec.extra };
}

/** An input that ceases to apply is cleared. One that never applied keeps its value, so the request leaves it out. */
export function contentOf(spec: FormSpec, fields: Fields, current: Values | undefined, edits: Values) {
    const properties = (spec.spread ?? []).map((name) => [name, partsOf(fieldOf(fields, name))] as const);
    const withParts = (given: Values = {}): Values =>
        Object.assign(
            {},
            ...properties.map(([name, parts]) => spreadParts(name, given[name] ?? '', parts)),
            given,
        );
    const before = withParts(current);
    const all = { ...before, ...withParts(derive(spec.initial, edits)), ...edits };
    const type = all.type ?? spec.fixed?.type;
    const ofOtherTypes = Object.keys(fields).filter((name) => !appliesTo(fields[name], type?.toString()));
    const absent = [...ofOtherTypes, ...(spec.absent?.(all) ?? [])];
    const kept = [...ofOtherTypes, ...(spec.absent?.(before) ?? [])];
    const values = { ...all };
    for (const name of absent.filter((other) => other in all))
        values[name] = kept.includes(name) ? (before[name] ?? '') : '';
    for (const [name, parts] of properties) values[name] = joinParts(name, values, parts);
    return { values, absent };
}

export function convertSizes(given: Values): { edits: Values; typed: Values } {
    const typed = Object.entries(given).filter(([name, text]) => inOwnUnit(name, text) !== text);
    const converted = typed.map(([name, text]) => [name, inOwnUnit(name, text)]);
    return { edits: { ...given, ...Object.fromEntries(converted) }, typed: Object.fromEntries(typed) };
}

const NEVER_SHOWN = [
    'digest',
    'delete',
    'revert',
    'defer',
    'skiplock',
    'background_delay',
    'tmpfilename',
    'append',
];

/** Returns the names of all inputs that apply, beginning with `first`. */
export function inputNames(
    { spec, fields, absent }: Pick<FormState, 'spec' | 'fields' | 'absent'>,
    first: string[],
): string[] {
    const isShown = (name: string) => {
        const field = fieldOf(fields, name);
        if (!field || field.unbuilt || absent.includes(name) || spec.spread?.includes(name)) return false;
        return (
            (first.includes(name) || !NEVER_SHOWN.includes(name)) &&
            !spec.hide?.includes(name) &&
            !Object.hasOwn(spec.fixed ?? {}, name)
        );
    };
    const listed = spec.only ?? Object.keys(fields);
    const partsOf = (name: string) => Object.keys(fields).filter((key) => key.startsWith(`${name}.`));
    const all = listed.flatMap((name) => (spec.spread?.includes(name) ? partsOf(name) : name));
    return [...new Set([...first.filter((name) => !spec.only || all.includes(name)), ...all])].filter(
        isShown,
    );
}
