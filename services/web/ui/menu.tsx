// The one menu of the page. A button or a right click opens it.
import { signal } from '@preact/signals';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { t } from '../texts/common';
import { Icon, type IconName } from './icon';

export interface MenuItem {
    icon: IconName;
    label: string;
    run: () => void;
    /** Disables the item and tells why. */
    refusal?: string;
    destroys?: boolean;
    /** A line divides items of different groups. */
    group?: number;
    /** Makes the item a tick box. The menu stays open when it is chosen. */
    checked?: () => boolean;
}

export interface MenuLink {
    href: string;
    label: string;
    group?: number;
}

type Entry = MenuItem | MenuLink;

const MARGIN = 8;
const shown = signal<{ items: Entry[]; x: number; y: number; opener: HTMLElement } | null>(null);

/** Opens the menu below the event's element, or at the pointer for a right click. */
export function openMenu(
    event: MouseEvent,
    items: Entry[],
    opener = event.currentTarget as HTMLElement,
): void {
    event.preventDefault();
    const box = opener.getBoundingClientRect();
    const [x, y] = event.type === 'contextmenu' ? [event.clientX, event.clientY] : [box.left, box.bottom + 4];
    shown.value = { items, x, y, opener };
}

interface MenuProps {
    label: string;
    items: () => MenuItem[];
    icon?: IconName;
    /** Shows the label beside the icon. */
    text?: boolean;
    kind?: 'main' | 'bare' | 'plain';
}

export function Menu({ label, items, icon = 'dots', text, kind = 'bare' }: MenuProps) {
    return (
        <button
            type="button"
            class={`btn ${kind}`}
            aria-label={label}
            aria-haspopup="menu"
            onClick={(event) => openMenu(event, items())}
        >
            <Icon name={icon} />
            {text && <span class="label">{label}</span>}
        </button>
    );
}

export function MenuHost() {
    const element = useRef<HTMLDivElement>(null);
    const menu = shown.value;
    const close = () => {
        shown.value = null;
        menu?.opener.focus();
    };
    useLayoutEffect(() => {
        const box = element.current;
        if (!box || !menu) return;
        box.showPopover();
        box.style.left = `${Math.max(MARGIN, Math.min(menu.x, innerWidth - box.offsetWidth - MARGIN))}px`;
        box.style.top = `${Math.max(MARGIN, Math.min(menu.y, innerHeight - box.offsetHeight - MARGIN))}px`;
        box.querySelector<HTMLElement>('button, a')?.focus();
        // The browser's own dismissal would close the menu when the right button is released.
        const dismiss = (event: Event) => box.contains(event.target as Node) || (shown.value = null);
        addEventListener('pointerdown', dismiss);
        return () => removeEventListener('pointerdown', dismiss);
    }, [menu]);
    const onKeyDown = (event: KeyboardEvent) => {
        const buttons = [...element.current!.querySelectorAll<HTMLElement>('button, a')];
        const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
        const index = buttons.indexOf(document.activeElement as HTMLElement);
        if (step) buttons.at((index + step) % buttons.length)?.focus();
        else if (event.key === 'Escape' || event.key === 'Tab') close();
        else return;
        event.preventDefault();
        event.stopPropagation();
    };
    const choose = (item: MenuItem) => {
        if (item.refusal) return;
        if (!item.checked) close();
        item.run();
    };
    if (!menu) return null;
    return (
        <section class="menu-region" aria-label={t('actions')}>
            {' '}
            <div class="menu" popover="manual" role="menu" ref={element} onKeyDown={onKeyDown}>
                {menu.items.map((item, index) => (
                    <>
                        {index > 0 && item.group !== menu.items[index - 1].group && <hr />}
                        {'href' in item ? (
                            <a role="menuitem" href={item.href} onClick={close}>
                                {item.label}
                            </a>
                        ) : (
                            <MenuButton item={item} choose={choose} />
                        )}
                    </>
                ))}
            </div>
        </section>
    );
}

function MenuButton({ item, choose }: { item: MenuItem; choose: (item: MenuItem) => void }) {
    return (
        <button
            type="button"
            role={item.checked ? 'menuitemcheckbox' : 'menuitem'}
            class={item.destroys ? 'bad' : ''}
            aria-checked={item.checked?.()}
            aria-disabled={item.refusal ? true : undefined}
            onClick={() => choose(item)}
        >
            <Icon name={item.icon} />
            <span>
                {item.label}
                {item.refusal && <small>{item.refusal}</small>}
            </span>
        </button>
    );
}
