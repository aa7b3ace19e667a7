// A choice between a few ways, each with a sentence. Use it in the `controls` of a form.
import type { Option } from '../core/choice';
import type { InputProps } from './input';

export function Radios({ name, label, value, options, onChange }: InputProps & { options: Option[] }) {
    return (
        <fieldset class="input input-wide input-radios" aria-label={label}>
            {options.map((option) => (
                <label key={option.value}>
                    <input
                        type="radio"
                        name={name}
                        value={option.value}
                        checked={option.value === value}
                        onChange={() => onChange(option.value)}
                    />
                    <span>
                        {option.label}
                        <small>{option.detail}</small>
                    </span>
                </label>
            ))}
        </fieldset>
    );
}
