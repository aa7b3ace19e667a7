// Offers the usual retentions of backups as one choice. Any other gets a number for each period.
import { useState } from 'preact/hooks';
import { formatProperty, parseProperty } from '../core/property';
import { t } from '../texts/forms';
import { Input, type InputProps } from './input';
import { labelOf } from './schema';

const CUSTOM = 'custom';
export const PROPOSED_RETENTION = 'keep-daily=7,keep-weekly=4';
const USUAL = [
    ['keep-all=1', 'keepAll'],
    ['keep-last=3', 'keepThree'],
    ['keep-daily=7', 'keepWeek'],
    [PROPOSED_RETENTION, 'keepMonth'],
    ['keep-daily=7,keep-monthly=6,keep-weekly=4', 'keepHalfYear'],
] as const;

const PERIODS = ['last', 'hourly', 'daily', 'weekly', 'monthly', 'yearly'].map((period) => `keep-${period}`);

function Periods({ name, value, onChange }: InputProps) {
    const counts = parseProperty(value, {});
    return (
        <div class="input-wide input-pairs">
            {PERIODS.map((period) => (
                <Input
                    key={period}
                    name={`${name}.${period}`}
                    label={labelOf(period)}
                    field={{ type: 'integer', default: 0 }}
                    value={counts[period] ?? ''}
                    onChange={(count) =>
                        onChange(formatProperty({ ...counts, 'keep-all': '', [period]: count }, {}))
                    }
                />
            ))}
        </div>
    );
}

export function Retention(props: InputProps) {
    const [wantsCustom, setWantsCustom] = useState(false);
    const sorted = props.value.split(',').sort().join(',');
    const isCustom = wantsCustom || (sorted !== '' && !USUAL.some(([value]) => value === sorted));
    const choices = USUAL.map(([value, word]) => ({ value, label: t(word) }));
    const change = (value: string) => {
        setWantsCustom(value === CUSTOM);
        if (value !== CUSTOM) props.onChange(value);
    };
    return (
        <>
            <Input
                {...props}
                name="retention"
                field={{ type: 'string' }}
                value={isCustom ? CUSTOM : sorted}
                choices={[...choices, { value: CUSTOM, label: t('custom') }]}
                effective={props.effective ?? t('keepAll')}
                onChange={change}
            />
            {isCustom && <Periods {...props} />}
        </>
    );
}
