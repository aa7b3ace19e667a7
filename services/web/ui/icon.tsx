// The icons, drawn as strokes on a field of 16 by 16.
import { stateOf, type Resource } from '../core/resource';
import { t } from '../texts/common';

const PATHS = {
    book: 'M8 4.2C6.5 3 4.2 2.8 2 3.2v9c2.2-.4 4.5-.2 6 1 1.5-1.2 3.8-1.4 6-1v-9c-2.2-.4-4.5-.2-6 1v9',
    check: 'M3 8.5 6.5 12 13 4.5',
    columns: 'M2 3h12v10H2zM6 3v10M10 3v10',
    copy: 'M5.5 5.5h8v8h-8zM10.5 5.5v-3h-8v8h3',
    datacenter: 'M2 13.5h12M3.5 13.5v-11h9v11M6 5.5h1M9 5.5h1M6 8.5h1M9 8.5h1',
    cd: 'M14 8A6 6 0 1 1 2 8a6 6 0 0 1 12 0zM9.5 8a1.5 1.5 0 1 1-3 0 1.5 1.5 0 0 1 3 0z',
    chip: 'M4 4h8v8H4zM6.5 1.8V4M9.5 1.8V4M6.5 12v2.2M9.5 12v2.2M1.8 6.5H4M1.8 9.5H4M12 6.5h2.2M12 9.5h2.2',
    dots: 'M2.6 8h.8M7.6 8h.8M12.6 8h.8M3 7.6v.8M8 7.6v.8M13 7.6v.8',
    down: 'M4 6l4 4 4-4',
    edit: 'M2.5 13.5l.7-3.2 7.6-7.6 2.5 2.5-7.6 7.6zM9.3 4.2l2.5 2.5',
    expand: 'M2.5 6V2.5H6M10 2.5h3.5V6M13.5 10v3.5H10M6 13.5H2.5V10',
    find: 'M11 7A4 4 0 1 1 3 7a4 4 0 0 1 8 0zM10 10l3.6 3.6',
    folder: 'M2 3.5h4.2L7.6 5H14v7.5H2z',
    globe: 'M14 8A6 6 0 1 1 2 8a6 6 0 0 1 12 0zM2 8h12M8 2c-3 3.5-3 8.5 0 12 3-3.5 3-8.5 0-12',
    help: 'M14 8A6 6 0 1 1 2 8a6 6 0 0 1 12 0zM6.2 6.5a1.8 1.8 0 1 1 2.7 1.5c-.6.4-.9.6-.9 1.2M8 11.3h.1',
    info: 'M14 8A6 6 0 1 1 2 8a6 6 0 0 1 12 0zM8 7.5V11M8 5.2h.1',
    keyboard: 'M1.8 4h12.4v8H1.8zM4 6.6h.1M6.6 6.6h.1M9.2 6.6h.1M11.8 6.6h.1M5 9.6h6',
    list: 'M5.5 4h8M5.5 8h8M5.5 12h8M2.4 4h.1M2.4 8h.1M2.4 12h.1',
    lock: 'M3.5 7h9v6.5h-9zM5.5 7V5a2.5 2.5 0 0 1 5 0v2',
    lxc: 'M8 1.8 13.5 5v6L8 14.2 2.5 11V5zM2.5 5 8 8.1 13.5 5M8 8.1v6',
    memory: 'M1.8 4.5h12.4v6H1.8zM4.5 10.5v2M8 10.5v2M11.5 10.5v2M5 7v1M8 7v1M11 7v1',
    moon: 'M13 9.6A5.6 5.6 0 0 1 6.4 3a5.6 5.6 0 1 0 6.6 6.6z',
    move: 'M2 8h11M9.5 4.5 13 8l-3.5 3.5',
    node: 'M2 2.5h12v4.6H2zM2 8.9h12v4.6H2zM4.6 4.8h.1M4.6 11.2h.1',
    pause: 'M5.5 3.5v9M10.5 3.5v9',
    play: 'M5.3 3.9v8.2L11.9 8z',
    plug: 'M6 2v3M10 2v3M4 5h8v2.5a4 4 0 0 1-8 0zM8 11.5V14',
    plus: 'M8 3v10M3 8h10',
    power: 'M8 2v5.5M4.8 4.3a5 5 0 1 0 6.4 0',
    qemu: 'M2 3h12v8H2zM6 14h4',
    history: 'M3 8a5 5 0 1 0 1.6-3.7M4 1.8v3h3M8 5.5V8l1.8 1.2',
    undo: 'M5.5 3 2.5 6l3 3M2.5 6h7a3.5 3.5 0 0 1 0 7H7',
    restart: 'M13 8a5 5 0 1 1-1.6-3.7M12 1.8v3h-3',
    right: 'M6 3.5 10.5 8 6 12.5',
    snapshot: 'M2 4.5h3L6.2 3h3.6L11 4.5h3v8H2zM8 10.6a2.2 2.2 0 1 0 0-4.4 2.2 2.2 0 0 0 0 4.4z',
    stop: 'M4.6 4.6h6.8v6.8H4.6z',
    storage: 'M3 4.3c0-2.7 10-2.7 10 0v7.4c0 2.7-10 2.7-10 0zM3 4.3c0 2.7 10 2.7 10 0',
    tag: 'M2.5 2.5h5l6 6-5 5-6-6zM5.3 5.3h.1',
    template: 'M3.5 2h6l3 3v9h-9zM9.5 2v3h3',
    terminal: 'M1.8 3h12.4v10H1.8zM4.5 6l2 2-2 2M8.5 10.3h3',
    trash: 'M2.5 4.5h11M6 4.5v-2h4v2M4 4.5l.6 9h6.8l.6-9',
    up: 'M4 10l4-4 4 4',
    upload: 'M8 10.5v-8M4.8 5.5 8 2.3l3.2 3.2M2.5 10.5v3h11v-3',
    user: 'M8 7.8a2.6 2.6 0 1 0 0-5.2 2.6 2.6 0 0 0 0 5.2zM3 13.6a5 5 0 0 1 10 0',
    warning: 'M8 2.2 14.4 13.4H1.6zM8 6.3v3.2M8 11.5h.1',
    window: 'M7 3H2.5v10.5H13V9M9.5 2.5h4v4M13.5 2.5l-6 6',
    wrench: 'M2.5 11.5 7 7a3.6 3.6 0 0 1 4.4-4.6L9.3 4.5l2.2 2.2 2.1-2.1A3.6 3.6 0 0 1 9 9l-4.5 4.5z',
    x: 'M4 4l8 8M12 4l-8 8',
};

export type IconName = keyof typeof PATHS;

export function Icon({ name, tone = '' }: { name: IconName; tone?: string }) {
    const solid = name === 'play' || name === 'stop' ? 'solid' : '';
    return (
        <svg class={`icon ${solid} ${tone}`} viewBox="0 0 16 16" aria-hidden="true">
            <path d={PATHS[name]} />
        </svg>
    );
}

export function Spinner() {
    return <span class="spinner" aria-hidden="true" />;
}

export function Logo() {
    return (
        <svg class="logo" viewBox="0 0 24 24" aria-hidden="true">
            <path d="M6.2 17.6a8 8 0 0 1 1.6-12.4M11.8 4a8 8 0 0 1 7.6 5M20 12.8a8 8 0 0 1-9.2 7.1" />
        </svg>
    );
}

/** Shows a state as a shape and a colour, never as a colour alone. */
export function StateIcon({ resource }: { resource: Resource }) {
    switch (stateOf(resource)) {
        case 'template':
            return <Icon name="template" tone="off" />;
        case 'running':
            return <Icon name="play" tone="ok" />;
        case 'stopped':
            return <Icon name="stop" tone="off" />;
        case 'paused':
        case 'suspended':
            return <Icon name="pause" tone="warn" />;
        case 'online':
            return <Icon name="node" tone="ok" />;
        case 'maintenance':
            return <Icon name="wrench" tone="warn" />;
        case 'available':
            return <Icon name="storage" tone={resource.full ? 'bad' : 'off'} />;
        default:
            return <Icon name="warning" tone="bad" />;
    }
}

export function FullMark({ resource }: { resource: Resource }) {
    return resource.full ? <span class="mark badge bad">{t('noRoom')}</span> : null;
}
