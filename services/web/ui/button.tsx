// Buttons.
import type { ComponentChildren } from 'preact';
import { t } from '../texts/common';
import { Icon, Spinner, type IconName } from './icon';
import { notify, notifyError } from './notices';

interface ButtonProps {
    icon?: IconName;
    /** The name of a button that has no text. */
    label?: string;
    kind?: 'main' | 'bare' | 'bad';
    submit?: boolean;
    busy?: boolean;
    /** Disables the button. A press then shows this reason, which also works on a touch screen. */
    refusal?: string;
    onClick?: () => void;
    children?: ComponentChildren;
}

export function Button({ icon, label, kind, submit, busy, refusal, onClick, children }: ButtonProps) {
    const press = (event: Event) => {
        if (!refusal && !busy) return onClick?.();
        event.preventDefault();
        if (refusal) notify(refusal);
    };
    return (
        <button
            type={submit ? 'submit' : 'button'}
            class={`btn ${kind ?? ''}`}
            aria-label={label}
            aria-disabled={refusal || busy ? true : undefined}
            title={refusal ?? label}
            onClick={press}
        >
            {busy ? <Spinner /> : icon && <Icon name={icon} />}
            {children}
        </button>
    );
}

export function CopyButton({ text }: { text: string }) {
    const copy = () => navigator.clipboard.writeText(text).then(() => notify(t('copied')), notifyError);
    return (
        <Button icon="copy" onClick={copy}>
            {t('copy')}
        </Button>
    );
}
