// The inputs of one parameter: a single one, or one for each part of a property string.
import { useId, useState } from 'preact/hooks';
import { splitInputs } from '../core/form-layout';
import { formatProperty, parseProperty } from '../core/property';
import { Advanced } from './advanced';
import { Hint, Input, type InputProps } from './input';
import { ItemList } from './item-list';
import { Retention } from './retention';
import { helpOf, labelOf, partsOf, usefulHelp } from './schema';

const COMMON_PARTS = ['bridge', 'tag', 'ip', 'gw', 'mp', 'order', 'cache', 'discard', 'ssd', 'link_down'];
const FEW_PARTS = 7;

function PropertyInputs(props: InputProps) {
    const { name, label, field, value, error, node, onChange } = props;
    const id = useId();
    const parts = partsOf(field);
    const values = parseProperty(value, parts);
    const [setAtFirst] = useState(Object.keys(values));
    const names = Object.keys(parts).filter((part) => !parts[part].unbuilt);
    const change = (part: string) => (text: string) =>
        onChange(formatProperty({ ...values, [part]: text }, parts));
    if (names.length === 1 && parts[names[0]].defaultKey) {
        const only = { ...parts[names[0]], help: field.help, required: field.required };
        return <Input {...props} field={only} value={values[names[0]] ?? ''} onChange={change(names[0])} />;
    }
    const [common, rare] = splitInputs(
        names,
        (part) => names.length <= FEW_PARTS || COMMON_PARTS.includes(part) || setAtFirst.includes(part),
        (part) => Boolean(parts[part].defaultKey || parts[part].required),
    );
    const input = (part: string) => (
        <Input
            key={part}
            name={`${name}.${part}`}
            label={labelOf(`${name}.${part}`)}
            field={parts[part]}
            value={values[part] ?? ''}
            node={node}
            advanced={rare.includes(part)}
            onChange={change(part)}
        />
    );
    const describe = (part: string) => ({
        value: part,
        label: labelOf(`${name}.${part}`),
        detail: helpOf(parts[part]),
    });
    return (
        <fieldset class="input input-wide input-parts" name={name} aria-describedby={id}>
            <legend>{label}</legend>
            <Hint id={id} error={error}>
                {props.help ?? usefulHelp(name, field)}
            </Hint>
            <div class="form-inputs">{common.map(input)}</div>
            <Advanced inputs={rare.map(describe)}>{input}</Advanced>
        </fieldset>
    );
}

export function Parameter(props: InputProps) {
    if (props.name === 'prune-backups') return <Retention {...props} />;
    if (props.field.parts && props.field.list) return <ItemList {...props} />;
    return props.field.parts && !props.choices ? <PropertyInputs {...props} /> : <Input {...props} />;
}
