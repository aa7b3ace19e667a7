// Offers the usual retentions of backups as one choice. The children are the inputs for any other.
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { t } from '../words/forms';
import { Input, type InputProps } from './input';

const CUSTOM = 'custom';
const USUAL = [
    ['keep-all=1', 'keepAll'],
    ['keep-last=3', 'keepThree'],
    ['keep-daily=7', 'keepWeek'],
    ['keep-daily=7,keep-monthly=6,keep-weekly=4', 'keepHalfYear'],
] as const;

export function Retention({ children, ...props }: InputProps & { children: ComponentChildren }) {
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
                error={isCustom ? undefined : props.error}
                value={isCustom ? CUSTOM : sorted}
                choices={[...choices, { value: CUSTOM, label: t('custom') }]}
                effective={props.effective ?? t('keepAll')}
                onChange={change}
            />
            {isCustom && children}
        </>
    );
}
