// The side panel. It stands beside the content; on a phone it takes the content's place.
import type { ComponentChildren } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { setQuery } from '../app/router';
import { Button } from '../ui/button';
import { t } from '../texts/common';
import './forms.css';

/** Opens one panel by its parameters in the address, and closes all others. */
export function openPanel(params: { add?: string; edit?: string; action?: string; for?: string }): void {
    setQuery({ add: undefined, edit: undefined, action: undefined, for: undefined, ...params });
}

export function closePanel(): void {
    openPanel({});
}

export function Split({ panel, children }: { panel?: ComponentChildren; children: ComponentChildren }) {
    return (
        <div class="split">
            <div class="split-main">{children}</div>
            {panel}
        </div>
    );
}

/** A wide panel takes the content's place on every screen. */
export function Panel(props: {
    title: string;
    wide?: boolean;
    onClose: () => void;
    children: ComponentChildren;
}) {
    const box = useRef<HTMLElement>(null);
    useEffect(() => {
        const opener = document.activeElement as HTMLElement | null;
        if (!box.current?.contains(opener)) box.current?.focus();
        return () => void (document.activeElement === document.body && opener?.focus());
    }, [props.title]);
    const onKeyDown = (event: KeyboardEvent) => {
        if (event.key !== 'Escape') return;
        event.stopPropagation();
        props.onClose();
    };
    return (
        <section
            class={props.wide ? 'side-panel wide' : 'side-panel'}
            aria-label={props.title}
            tabIndex={-1}
            ref={box}
            onKeyDown={onKeyDown}
        >
            <div class="row">
                <h2 class="grow">{props.title}</h2>
                <Button kind="bare" icon="x" label={t('close')} onClick={props.onClose} />
            </div>
            {props.children}
        </section>
    );
}

/** A wide panel that a place shows instead of its content. */
export function WidePanel({ title, children }: { title: string; children: ComponentChildren }) {
    return (
        <div class="split">
            <Panel title={title} wide onClose={closePanel}>
                {children}
            </Panel>
        </div>
    );
}
