// The boot order as a list with ticks. Buttons and dragging reorder it.
import { useRef, useState } from 'preact/hooks';
import { bootDevices, bootOrder, moveItem } from '../../core/guest/boot-order';
import type { Guest } from '../../core/resource';
import type { Values } from '../../core/schema';
import { Hint, type InputProps } from '../../forms/input';
import type { FormSpec } from '../../forms/use-form';
import { Button } from '../../ui/button';
import { t } from '../../texts/hardware';
import { describeDevice, titleOf } from './guest-describe';
import './guest-hardware.css';

function BootOrder({ guest, config, ...input }: InputProps & { guest: Guest; config: Values }) {
    const ticked = bootOrder({ ...config, boot: input.value });
    const [arranged, setArranged] = useState(() => [...new Set([...ticked, ...bootDevices(config)])]);
    // The value decides the order of the ticked devices; the others keep their places.
    const queue = [...ticked];
    const all = arranged.map((name) => (ticked.includes(name) ? queue.shift()! : name));
    const dragged = useRef('');
    const change = (list: string[], on: string[]) => {
        setArranged(list);
        input.onChange(`order=${list.filter((name) => on.includes(name)).join(';')}`);
    };
    const move = (name: string, index: number) => change(moveItem(all, name, index), ticked);
    const toggle = (name: string, on: boolean) =>
        change(all, on ? [...ticked, name] : ticked.filter((other) => other !== name));
    const row = (name: string, index: number) => {
        const title = titleOf(name, config[name]);
        return (
            <li
                key={name}
                draggable
                onDragStart={() => (dragged.current = name)}
                onDragOver={(event) => event.preventDefault()}
                onDrop={() => all.includes(dragged.current) && move(dragged.current, index)}
            >
                <label class="check grow">
                    <input
                        type="checkbox"
                        value={name}
                        checked={ticked.includes(name)}
                        disabled={ticked.length === 1 && ticked[0] === name}
                        onChange={(event) => toggle(name, event.currentTarget.checked)}
                    />
                    <b>{ticked.includes(name) && ticked.indexOf(name) + 1}</b>
                    <span>
                        {title}
                        <small>{describeDevice(guest, name, config[name])}</small>
                    </span>
                </label>
                <Button
                    kind="bare"
                    icon="up"
                    label={t('earlier', { title })}
                    onClick={() => move(name, index - 1)}
                />
                <Button
                    kind="bare"
                    icon="down"
                    label={t('later', { title })}
                    onClick={() => move(name, index + 1)}
                />
            </li>
        );
    };
    return (
        <fieldset class="input input-wide" name="boot" aria-label={input.label}>
            <ol class="boot-order">{all.map(row)}</ol>
            <Hint id="boot-hint" error={input.error}>
                {t(all.length > 0 ? 'bootHelp' : 'noBootDevice')}
            </Hint>
        </fieldset>
    );
}

/** The part of a form that edits `boot`. */
export function bootForm(guest: Guest, config: Values): Partial<FormSpec> {
    return { only: ['boot'], controls: { boot: (input) => <BootOrder {...input} {...{ guest, config }} /> } };
}
