// Shows the value of a setting in words.
import { parseProperty } from '../core/property';
import { isOn, splitList, toText, type Field } from '../core/schema';
import { t as common } from '../texts/common';
import { t } from '../texts/forms';
import { decode } from './input';
import { effectiveOf, labelOf, partsOf, wordFor } from './schema';

const DEFAULTS_SHOWN = 2;

function describeParts(name: string, field: Field, value: string): string {
    const parts = partsOf(field);
    const main = Object.keys(parts).find(
        (part) => parts[part].defaultKey && parts[part].default !== undefined,
    );
    const pairs = Object.entries({ ...(main && { [main]: '' }), ...parseProperty(value, parts) });
    const describePart = ([part, text]: string[]) => {
        const [key, own] = [`${name}.${part}`, parts[part] as Field | undefined];
        if (own?.defaultKey && name !== 'startup') return describeValue(key, own, text);
        if (own?.type === 'boolean' && isOn(text)) return labelOf(key);
        return `${labelOf(key)}: ${describeValue(key, own, text)}`;
    };
    const defaults = Object.keys(parts).filter((part) => parts[part].default && !parts[part].unbuilt);
    const usual = defaults.slice(0, DEFAULTS_SHOWN).map((part) => describePart([part, '']));
    return pairs.map(describePart).join(' · ') || effectiveOf(name, field) || usual.join(' · ') || t('none');
}

/** An empty value gives the one that is in effect. */
export function describeValue(name: string, field: Field | undefined, value: string): string {
    if (field?.parts) return describeParts(name, field, value);
    if (field?.secret && value !== '') return '••••••••';
    if (value === '' && wordFor(name, '')) return wordFor(name, '');
    const text = value || toText(field?.default);
    if (field?.type === 'boolean') return common(isOn(text) ? 'yes' : 'no');
    if (text === '') return t('none');
    if (!/-(list|features)$/.test(field?.format ?? '')) return wordFor(name, decode(field, text));
    return splitList(text)
        .map((item) => wordFor(name, item))
        .join(', ');
}
