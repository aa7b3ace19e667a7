// The groups of a plan, in the order of their start. The value has one group in each line.
import { useId } from 'preact/hooks';
import type { Choice } from '../../core/choice';
import { formatProperty, parseProperty } from '../../core/property';
import { GROUP_NAMES } from '../../core/recovery';
import type { Values } from '../../core/schema';
import { Hint, Input, type InputProps } from '../../forms/input';
import { partsOf, schemaOf } from '../../forms/schema';
import { groupTexts, t } from '../../texts/recovery';
import { Button } from '../../ui/button';

/** The guests, tags and pools of the other site. */
type Offers = Record<string, Choice[]>;

const groupParts = () => partsOf(schemaOf('POST /cluster/recovery').fields.group);

function GroupInputs(props: {
    name: string;
    text: string;
    offers: Offers;
    onChange: (text: string) => void;
}) {
    const parts = groupParts();
    const group: Values = { check: 'running', ...parseProperty(props.text, parts) };
    const { labels, help } = groupTexts();
    const checks = parts.check.values!.map((value) => ({ value, label: t.known(`check-${value}`) }));
    const names = [
        'guests',
        'tag',
        'pool',
        'check',
        ...['port', 'command'].filter((part) => part === group.check),
        'timeout',
    ];
    const change = (part: string, text: string) =>
        props.onChange(
            formatProperty(
                { ...group, ...(part === 'check' && { port: '', command: '' }), [part]: text },
                parts,
            ),
        );
    return (
        <div class="form-inputs">
            {names.map((part) => (
                <Input
                    key={part}
                    name={`${props.name}.${part}`}
                    label={labels[part]}
                    help={help[part]}
                    field={{ ...parts[part], required: part === 'check' || part === group.check }}
                    value={group[part] ?? ''}
                    choices={part === 'check' ? checks : undefined}
                    suggestions={props.offers[part]}
                    onChange={(text) => change(part, text)}
                />
            ))}
        </div>
    );
}

export function Groups({
    name,
    label,
    value,
    error,
    help,
    offers,
    onChange,
}: InputProps & { offers: Offers }) {
    const id = useId();
    const lines = value.split('\n').filter(Boolean);
    const change = (next: string[]) => onChange(next.join('\n'));
    const raise = (index: number) => change(lines.toSpliced(index - 1, 2, lines[index], lines[index - 1]));
    return (
        <fieldset class="input input-wide" name={name} aria-label={label} aria-describedby={id}>
            <Hint id={id} error={error}>
                {help}
            </Hint>
            {lines.map((text, index) => (
                <fieldset key={index} class="input input-parts">
                    <legend>{t('group', { number: index + 1 })}</legend>
                    <GroupInputs
                        name={GROUP_NAMES[index]}
                        text={text}
                        offers={offers}
                        onChange={(next) => change(lines.with(index, next))}
                    />
                    <div class="buttons">
                        {index > 0 && (
                            <Button kind="bare" icon="up" onClick={() => raise(index)}>
                                {t('earlier')}
                            </Button>
                        )}
                        <Button kind="bare" icon="trash" onClick={() => change(lines.toSpliced(index, 1))}>
                            {t('removeGroup')}
                        </Button>
                    </div>
                </fieldset>
            ))}
            {lines.length < GROUP_NAMES.length && (
                <div>
                    <Button icon="plus" onClick={() => change([...lines, 'check=running'])}>
                        {t('addGroup')}
                    </Button>
                </div>
            )}
        </fieldset>
    );
}
