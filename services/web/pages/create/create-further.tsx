// The further disks or interfaces of a new guest: one line of inputs for each.
import { useId } from 'preact/hooks';
import { FURTHER_MAX, readRows, writeRows } from '../../core/guest/launch';
import type { Values } from '../../core/schema';
import { Hint, Input, type InputProps } from '../../forms/input';
import { t as forms } from '../../texts/forms';
import { Button } from '../../ui/button';

export type Part = Pick<InputProps, 'name' | 'label' | 'field' | 'choices' | 'effective'>;

interface FurtherProps extends InputProps {
    parts: Part[];
    /** The text of the button that adds a line, and the values of that line. */
    verb: string;
    fresh: Values;
}

export function Further({ name, label, value, error, parts, verb, fresh, onChange }: FurtherProps) {
    const id = useId();
    const rows = readRows(value);
    const change = (next: Values[]) => onChange(writeRows(next));
    return (
        <fieldset class="input input-wide further" name={name} aria-label={label} aria-describedby={id}>
            {rows.map((row, index) => (
                <div class="input-item" key={index}>
                    <div class="form-inputs">
                        {parts.map((part) => (
                            <Input
                                {...part}
                                key={part.name}
                                name={`${name}${index}.${part.name}`}
                                value={row[part.name] ?? ''}
                                help=""
                                onChange={(text) => change(rows.with(index, { ...row, [part.name]: text }))}
                            />
                        ))}
                    </div>
                    <Button
                        kind="bare"
                        icon="trash"
                        label={forms('removeItem', { label, number: index + 1 })}
                        onClick={() => change(rows.toSpliced(index, 1))}
                    />
                </div>
            ))}
            <Hint id={id} error={error} />
            {rows.length < FURTHER_MAX && (
                <Button icon="plus" onClick={() => change([...rows, fresh])}>
                    {verb}
                </Button>
            )}
        </fieldset>
    );
}
