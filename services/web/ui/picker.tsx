// A searchable list of values below a text input.
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { findOption, searchOptions, type Option } from '../core/choice';
import { t } from '../texts/forms';
import { Icon } from './icon';
import './picker.css';

const SHOWN_MAX = 200;

export interface PickerProps {
    options: Option[];
    value: string;
    onChange: (value: string) => void;
    /** Any typed text is a value too. */
    free?: boolean;
    /** Says what an empty value means. */
    placeholder?: string;
    /** The name of the list for screen readers. */
    label: string;
    attributes?: { id?: string; name?: string; 'aria-describedby'?: string; 'aria-invalid'?: boolean };
}

interface ListProps {
    id: string;
    label: string;
    options: Option[];
    active: number;
    value: string;
    pick: (option: Option) => void;
}

function List({ id, label, options, active, value, pick }: ListProps) {
    const box = useRef<HTMLDivElement>(null);
    useLayoutEffect(() => {
        box.current?.scrollIntoView({ block: 'nearest' });
        box.current?.querySelector('.active')?.scrollIntoView({ block: 'nearest' });
    }, [active]);
    // A press in the list must not take the focus from the input.
    return (
        <div
            class="picker-list"
            id={id}
            role="listbox"
            aria-label={label}
            tabIndex={-1}
            ref={box}
            onMouseDown={(event) => event.preventDefault()}
        >
            {options.map((option, index) => (
                <div
                    key={option.value}
                    id={`${id}-${index}`}
                    class={index === active ? 'active' : undefined}
                    role="option"
                    aria-selected={option.value === value}
                    data-value={option.value}
                    onClick={() => pick(option)}
                >
                    {option.label}
                    {option.detail && <small>{option.detail}</small>}
                </div>
            ))}
        </div>
    );
}

function usePicker({ options, value, free, onChange }: PickerProps) {
    const [typed, setTyped] = useState<string>();
    const [active, setActive] = useState<number>(); // undefined: the list is closed
    const found = searchOptions(options, typed ?? '').slice(0, SHOWN_MAX);
    const isOpen = active !== undefined && found.length > 0;
    const close = () => {
        setTyped(undefined);
        setActive(undefined);
    };
    const open = () => setActive(found.findIndex((option) => option.value === value));
    const pick = (option: Option) => {
        onChange(option.value);
        close();
    };
    const type = (text: string) => {
        const exact = findOption(options, text);
        setTyped(text);
        setActive(exact && searchOptions(options, text).length === 1 ? undefined : text ? 0 : -1);
        if (exact || free || text === '') onChange(exact?.value ?? text);
    };
    const onKeyDown = (event: KeyboardEvent) => {
        const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
        if (event.isComposing) return;
        if (step && isOpen) setActive(Math.max(0, Math.min(found.length - 1, active + step)));
        else if (step) open();
        else if (event.key === 'Enter' && isOpen && found[active]) pick(found[active]);
        else if (event.key === 'Escape' && isOpen) close();
        else if (event.key === 'Enter' && typed && findOption(options, typed)) close();
        else if (event.key !== 'Enter' || free || !typed || found.length > 0) return;
        event.preventDefault();
        event.stopPropagation();
    };
    return { typed, active: active ?? -1, found, isOpen, open, close, pick, type, onKeyDown };
}

export function Picker(props: PickerProps) {
    const { options, value, free, label } = props;
    const id = useId();
    const { typed, active, found, isOpen, open, close, pick, type, onKeyDown } = usePicker(props);
    const chosen = value === '' ? undefined : options.find((option) => option.value === value);
    return (
        <div class="picker">
            <input
                {...props.attributes}
                type="text"
                role="combobox"
                aria-autocomplete="list"
                aria-expanded={isOpen}
                aria-controls={isOpen ? id : undefined}
                aria-activedescendant={isOpen && found[active] ? `${id}-${active}` : undefined}
                autocomplete="off"
                autocapitalize="off"
                spellcheck={false}
                placeholder={props.placeholder}
                value={typed ?? chosen?.label ?? value}
                onClick={(event) => {
                    if (chosen && typed === undefined) event.currentTarget.select();
                    open();
                }}
                onInput={(event) => type(event.currentTarget.value)}
                onKeyDown={onKeyDown}
                onBlur={close}
            />
            {options.length > 0 && <Icon name="down" />}
            {isOpen && <List {...{ id, label, active, value, pick }} options={found} />}
            {!free && typed && found.length === 0 && (
                <p class="picker-list muted" role="status">
                    {t('noMatch')}
                </p>
            )}
        </div>
    );
}
