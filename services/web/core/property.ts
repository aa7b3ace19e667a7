// Reads and writes property strings, such as "virtio=BC:24:11:00:00:01,bridge=vmbr0".
import type { Fields, Values } from './schema';

function defaultKeyOf(parts: Fields): string | undefined {
    return Object.keys(parts).find((name) => parts[name].defaultKey);
}

function readPair(parts: Fields, key: string, value: string): [string, string][] {
    if (Object.hasOwn(parts, key)) return [[key, value]];
    for (const [name, part] of Object.entries(parts)) {
        if (part.aliases?.includes(key)) return [[name, value]];
        if (part.keyAlias && part.values?.includes(key)) {
            return [
                [name, key],
                [part.keyAlias, value],
            ];
        }
    }
    return [[key, value]];
}

/** Returns the parts by their main names. Unknown keys are kept, so that an edit does not drop them. */
export function parseProperty(text: string, parts: Fields): Values {
    const pairs = text
        .split(',')
        .filter((item) => item !== '')
        .flatMap((item): [string, string][] => {
            const equals = item.indexOf('=');
            if (equals < 0) return [[defaultKeyOf(parts) ?? '', item]];
            return readPair(parts, item.slice(0, equals).trim(), item.slice(equals + 1));
        });
    return Object.fromEntries(pairs);
}

/** Writes the parts that are set. A comma would start a new part, so lists in a value use semicolons. */
export function formatProperty(values: Values, parts: Fields): string {
    const first = defaultKeyOf(parts) ?? '';
    return [first, ...Object.keys(values).filter((key) => key !== first)]
        .filter((key) => values[key])
        .map((key) => {
            const value = values[key].replaceAll(',', ';');
            return key === first && !value.includes('=') ? value : `${key}=${value}`;
        })
        .join(',');
}

/** Shortens two property strings to the parts in which they differ. Other texts stay as they are. */
export function differingParts(before?: string, after?: string): (string | undefined)[] {
    const sides = [before, after].map((text) =>
        /^\S+,[\w-]+=\S*$/.test(text ?? '') ? text!.split(',') : [],
    );
    const own = sides.map((parts, side) => parts.filter((part) => !sides[1 - side].includes(part)));
    if (own[0].length === sides[0].length || own.flat().length === 0) return [before, after];
    return own.map((parts) => ['…', ...parts].join(','));
}
