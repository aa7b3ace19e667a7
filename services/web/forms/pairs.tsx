// A mapping of storages or networks: one line for each source, with a choice of its target.
import { useId } from 'preact/hooks';
import { parsePairs, withPair } from '../core/pairs';
import { t } from '../texts/forms';
import { Icon } from '../ui/icon';
import { Hint, type InputProps } from './input';

interface PairsProps extends InputProps {
    targets: string[];
    /** With these, a source may stay without a target. Otherwise the value names all sources. */
    sources?: string[];
}

export function Pairs({ name, label, value, error, help, sources, targets, onChange }: PairsProps) {
    const id = useId();
    const pairs = parsePairs(value);
    const named = [...new Set([...(sources ?? []), ...pairs.keys()])].filter(Boolean).sort();
    const line = (source: string) => {
        const target = pairs.get(source) ?? '';
        return (
            <label class="input-map" key={source}>
                <span class="ellipsis">{source || t('allOthers')}</span>
                <Icon name="move" tone="off" />
                <select
                    name={`${name}.${source}`}
                    value={target}
                    onChange={(event) => onChange(withPair(value, source, event.currentTarget.value))}
                >
                    {sources && (
                        <option value="">{t(source && pairs.has('') ? 'likeOthers' : 'sameName')}</option>
                    )}
                    {[...new Set([...targets, target])].filter(Boolean).map((one) => (
                        <option key={one} value={one}>
                            {one}
                        </option>
                    ))}
                </select>
            </label>
        );
    };
    return (
        <fieldset class="input input-wide narrow-form" name={name} aria-describedby={id}>
            <legend>{label}</legend>
            <div class="input">{[...named, ...(sources || pairs.has('') ? [''] : [])].map(line)}</div>
            <Hint id={id} error={error}>
                {help}
            </Hint>
        </fieldset>
    );
}
