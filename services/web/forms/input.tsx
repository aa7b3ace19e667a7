// One labelled input for a parameter, with its help or its error.
import type { ComponentChildren } from 'preact';
import { useId, useState } from 'preact/hooks';
import { distinctOptions, findDefault, searchOptions, type Option } from '../core/choice';
import { brokenRule } from '../core/name-rules';
import { isOn, splitList, type Field } from '../core/schema';
import { takesSize } from '../core/units';
import { t as rules } from '../texts/name-rules';
import { Picker } from '../ui/picker';
import { t } from '../texts/forms';
import { useSuggestions, type Choice } from './choices';
import { effectiveOf, optionOf, usefulHelp } from './schema';

export interface InputProps {
    name: string;
    label: string;
    field: Field;
    value: string;
    error?: string;
    /** The only values to offer. Without them, the field's format may suggest some. */
    choices?: Choice[];
    /** Values to offer beside any typed text. They replace those of the format. */
    suggestions?: Choice[];
    /** Replaces the help of the API; '' shows none. */
    help?: string;
    /** Says in words what holds while the input is empty. */
    effective?: string;
    /** Adds the name of the parameter to the label. */
    advanced?: boolean;
    /** Marks the value as one from a draft. */
    restored?: boolean;
    /** The node that bridges and volumes are suggested from. */
    node?: string;
    onChange: (value: string) => void;
}

interface Attributes {
    id: string;
    name: string;
    'aria-describedby': string;
    'aria-invalid': boolean;
    'aria-required': boolean;
}

type ControlProps = InputProps & { attributes: Attributes; options: Option[] };

const MULTILINE = /^(description|notes|sshkeys|ssh-public-keys|input-data|keyring|data|certificates)$/;
const SELECT_MAX = 12;
const CHECKBOXES_MAX = 100;

export function decode(field: Field | undefined, value: string): string {
    try {
        return field?.format === 'urlencoded' ? decodeURIComponent(value) : value;
    } catch {
        return value;
    }
}

export function Hint({ id, error, children }: { id: string; error?: string; children?: ComponentChildren }) {
    return (
        <small id={id} class={error ? 'input-error' : undefined}>
            {error ?? children}
        </small>
    );
}

/** Returns each choice once, and the value of the one to show. The default stands for the empty value too. */
function listChoices({
    name,
    field,
    value,
    options,
    choices,
    effective = '',
}: ControlProps): [Option[], string] {
    const isKnown = value === '' || options.some((option) => option.value === value);
    const all = distinctOptions([...(isKnown ? [] : [optionOf(name, value)]), ...options], value);
    const needsValue = field.required || (name === 'storage' && choices && !effective);
    if (needsValue || all.some((option) => option.value === '')) return [all, value];
    const usual = effective ? findDefault(all, effective) : undefined;
    const label = effective ? t('defaultIs', { value: usual?.label ?? effective }) : t('notSet');
    // In the settings of a guest, the default and the same value written out mean the same.
    const staysEmpty = (name.includes('.') || field.privileges) && usual?.value !== value;
    const first = { ...usual, value: staysEmpty ? '' : (usual?.value ?? ''), label };
    return [[first, ...all.filter((option) => option !== usual)], value || first.value];
}

/** A short list is the browser's own. A longer one has a search. */
function Select(props: ControlProps) {
    const { label, options, attributes, onChange } = props;
    const [all, value] = listChoices(props);
    const unset = all.find((option) => option.value === '');
    if (options.length > SELECT_MAX) {
        const placeholder = unset?.label ?? t('choose');
        return <Picker {...{ label, value, placeholder, attributes, onChange }} options={all} />;
    }
    return (
        <select {...attributes} value={value} onChange={(event) => onChange(event.currentTarget.value)}>
            {!unset && value === '' && <option value="">{t('choose')}</option>}
            {all.map((option) => (
                <option key={option.value} value={option.value}>
                    {option.label}
                </option>
            ))}
        </select>
    );
}

/** Shows seconds since 1970 as a date in the browser's time zone. An empty date is 0: never. */
function DateInput({ value, attributes, onChange }: ControlProps) {
    const date = Number(value) > 0 ? new Date(Number(value) * 1000).toLocaleDateString('sv') : '';
    const toSeconds = (text: string) => String(text ? new Date(`${text}T23:59:59`).getTime() / 1000 : 0);
    return (
        <input
            {...attributes}
            type="date"
            defaultValue={date}
            onChange={(event) => onChange(toSeconds(event.currentTarget.value))}
        />
    );
}

function TextInput({ name, field, value, effective, attributes, onChange }: ControlProps) {
    const change = (text: string) =>
        onChange(field.format === 'urlencoded' ? encodeURIComponent(text) : text);
    const shared = {
        ...attributes,
        value: decode(field, value),
        spellcheck: false,
        autocapitalize: 'off' as const,
    };
    if (field.list || MULTILINE.test(name)) {
        return <textarea {...shared} rows={4} onInput={(event) => change(event.currentTarget.value)} />;
    }
    const onInput = (event: Event) => change((event.currentTarget as HTMLInputElement).value);
    if (field.secret)
        return <input {...shared} type="password" autocomplete="new-password" onInput={onInput} />;
    // Numbers are text too: a number input would report a typing error as an empty value.
    return (
        <input
            {...shared}
            type="text"
            inputMode={
                field.type === 'integer' && (field.min ?? 0) >= 0 && !takesSize(name) ? 'numeric' : undefined
            }
            placeholder={effective}
            autocomplete="off"
            onInput={onInput}
        />
    );
}

function Label({ name, label, field, advanced, restored }: InputProps) {
    const apiName = name.replace(/.*\./, '');
    return (
        <>
            {label + (field.required ? ' *' : '')}
            {advanced && label !== apiName && <code> {apiName}</code>}
            {restored && <small class="input-restored"> {t('restored')}</small>}
        </>
    );
}

function Checkboxes(props: ControlProps) {
    const { name, label, field, value, error, options, attributes, onChange } = props;
    const isHotplug = name === 'hotplug'; // its "0" is the empty list, and "1" the default
    const text = isHotplug && /^1?$/.test(value) ? String(field.default) : value;
    const chosen = splitList(isHotplug && text === '0' ? '' : text);
    const [first] = useState(chosen);
    const [filter, setFilter] = useState('');
    const unlisted = first.filter((item) => !options.some((option) => option.value === item));
    const all = [...unlisted.map((item) => optionOf(name, item)), ...options];
    const toggle = (item: string, on: boolean) => {
        const items = on ? [...chosen, item] : chosen.filter((other) => other !== item);
        onChange(items.join(',') || (isHotplug ? '0' : ''));
    };
    return (
        <fieldset class="input input-wide" name={name} aria-describedby={attributes['aria-describedby']}>
            <legend>
                <Label {...props} />
            </legend>
            {all.length > SELECT_MAX && (
                <input
                    type="search"
                    aria-label={`${t('filter')}: ${label}`}
                    placeholder={t('searchAmong', { count: all.length, chosen: chosen.length })}
                    onInput={(event) => setFilter(event.currentTarget.value)}
                    onKeyDown={(event) => event.key === 'Enter' && event.preventDefault()}
                />
            )}
            <div class="input-choices">
                {searchOptions(all, filter)
                    .slice(0, CHECKBOXES_MAX)
                    .map((option) => (
                        <label key={option.value}>
                            <input
                                type="checkbox"
                                value={option.value}
                                checked={chosen.includes(option.value)}
                                onChange={(event) => toggle(option.value, event.currentTarget.checked)}
                            />
                            {option.label}
                        </label>
                    ))}
            </div>
            <Hint id={attributes['aria-describedby']} error={error}>
                {props.help ??
                    (chosen.length === 0 && props.effective && t('noneMeans', { value: props.effective }))}
            </Hint>
        </fieldset>
    );
}

function hintOf({ name, field, help }: InputProps): string {
    if (help !== undefined) return help;
    if (name === 'expire') return t('expireHelp');
    if (name === 'sshkeys') return t('sshKeysHelp');
    const text = usefulHelp(name, field);
    if (field.list) return `${text} ${t('onePerLine')}`.trim();
    const limited = field.min !== undefined && field.max !== undefined && field.max < 1e6;
    return limited && text ? `${text} (${field.min}–${field.max})` : text;
}

function Control(props: ControlProps & { free: boolean }) {
    const { name, label, field, value, options, effective, attributes, onChange } = props;
    if (field.type === 'boolean') {
        return (
            <input
                {...attributes}
                type="checkbox"
                checked={isOn(value === '' ? field.default : value)}
                onChange={(event) => onChange(event.currentTarget.checked ? '1' : '0')}
            />
        );
    }
    if (name === 'expire') return <DateInput {...props} />;
    if (props.free)
        return (
            <Picker
                {...{ label, value, options, attributes, onChange }}
                placeholder={effective || (options.length > 0 ? t('choose') : '')}
                free
            />
        );
    const isClosed = (props.choices ?? field.values) && !field.format?.endsWith('-list');
    return isClosed ? <Select {...props} /> : <TextInput {...props} />;
}

export function Input(props: InputProps) {
    const { name, field, choices } = props;
    const rule = brokenRule(field.format, props.value);
    const error = rule ? rules(rule) : props.error;
    const id = useId();
    const found = useSuggestions(name, field, props.node, !choices && !props.suggestions && !field.values);
    const suggestions = choices ? undefined : (props.suggestions ?? found);
    const attributes = {
        id,
        name,
        'aria-describedby': `${id}-hint`,
        'aria-invalid': error !== undefined,
        'aria-required': field.required ?? false,
    };
    const options = (choices ?? suggestions ?? field.values ?? []).map((choice) => optionOf(name, choice));
    const control = { ...props, attributes, options, effective: props.effective ?? effectiveOf(name, field) };
    const isSet = /-(list|features)$/.test(field.format ?? '') && !field.format?.endsWith('-pair-list');
    if (isSet && options.length > 0) return <Checkboxes {...control} />;
    const kind = field.type === 'boolean' ? 'input-switch' : MULTILINE.test(name) ? 'input-wide' : '';
    return (
        <div class={`input ${kind}`}>
            <label for={id}>
                <Label {...props} />
            </label>
            <Control {...control} free={suggestions !== undefined && !isSet} />
            <Hint id={`${id}-hint`} error={error}>
                {hintOf(props)}
            </Hint>
        </div>
    );
}
