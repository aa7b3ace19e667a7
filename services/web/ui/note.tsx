// A remark that says what is wrong or risky, with its cure as a button.
import type { ComponentChildren } from 'preact';
import { Button } from './button';
import { Icon } from './icon';
import './note.css';

/** A cure leads to an address, or runs a function. */
export interface Cure {
    label: string;
    href?: string;
    run?: () => void;
    refusal?: string;
}

export interface NoteProps {
    text: ComponentChildren;
    /** By default "warn". */
    tone?: 'info' | 'warn' | 'bad';
    cure?: Cure;
}

function CureButton({ label, href, run, refusal }: Cure) {
    if (href && !refusal) {
        return (
            <a class="btn" href={href}>
                {label}
            </a>
        );
    }
    return (
        <Button refusal={refusal} onClick={run}>
            {label}
        </Button>
    );
}

/** The children are further buttons. */
export function Note({ text, tone = 'warn', cure, children }: NoteProps & { children?: ComponentChildren }) {
    return (
        <div class={`note note-${tone}`}>
            <Icon name={tone === 'info' ? 'info' : 'warning'} />
            <span>{text}</span>
            {cure && <CureButton {...cure} />}
            {children && <div class="row">{children}</div>}
        </div>
    );
}
