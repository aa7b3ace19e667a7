// A repeated property string, such as the DHCP ranges of a subnet: one line of inputs for each item.
import { useId, useState } from 'preact/hooks';
import { formatProperty, parseProperty } from '../core/property';
import type { Values } from '../core/schema';
import { Button } from '../ui/button';
import { t as common } from '../texts/common';
import { t } from '../texts/forms';
import type { Choice } from './choices';
import { Hint, Input, type InputProps } from './input';
import { labelOf, partsOf } from './schema';

export interface ItemListProps extends InputProps {
    /** Returns the parts that apply to an item; by default all. */
    partsFor?: (item: Values) => string[];
    /** Returns the values to offer for the parts of an item. */
    offers?: (item: Values) => Record<string, Choice[] | undefined>;
}

/** The value has one item in each line. A parameter that is not repeated takes at most one. */
export function ItemList(props: ItemListProps) {
    const { name, label, field, value, error, help, partsFor, offers, onChange } = props;
    const id = useId();
    const parts = partsOf(field);
    const textOf = (all: Values[]) =>
        all
            .map((item) => formatProperty(item, parts))
            .filter(Boolean)
            .join('\n');
    // The value cannot hold an item that is still empty.
    const [edited, setEdited] = useState<Values[]>([]);
    const given = value
        .split('\n')
        .filter(Boolean)
        .map((line) => parseProperty(line, parts));
    const items = textOf(edited) === value ? edited : given;
    const namesOf = (item: Values) => partsFor?.(item) ?? Object.keys(parts);
    const change = (next: Values[]) => {
        setEdited(next);
        onChange(textOf(next));
    };
    const setPart = (index: number, part: string, text: string) => {
        const item = { ...items[index], [part]: text };
        const ceased = namesOf(items[index]).filter((other) => !namesOf(item).includes(other));
        change(items.with(index, { ...item, ...Object.fromEntries(ceased.map((other) => [other, ''])) }));
    };
    return (
        <fieldset class="input input-wide input-parts" name={name} aria-describedby={id}>
            <legend>{label}</legend>
            <Hint id={id} error={error}>
                {help}
            </Hint>
            {items.map((item, index) => (
                <div class="input-item" key={index}>
                    <div class="input-pairs">
                        {namesOf(item).map((part) => (
                            <Input
                                key={part}
                                name={`${name}.${part}`}
                                label={labelOf(`${name}.${part}`)}
                                field={parts[part]}
                                value={item[part] ?? ''}
                                suggestions={offers?.(item)[part]}
                                help=""
                                onChange={(text) => setPart(index, part, text)}
                            />
                        ))}
                    </div>
                    <Button
                        kind="bare"
                        icon="trash"
                        label={t('removeItem', { label, number: index + 1 })}
                        onClick={() => change(items.toSpliced(index, 1))}
                    />
                </div>
            ))}
            {(field.list || items.length === 0) && (
                <Button icon="plus" label={t('addItem', { label })} onClick={() => change([...items, {}])}>
                    {common('add')}
                </Button>
            )}
        </fieldset>
    );
}
