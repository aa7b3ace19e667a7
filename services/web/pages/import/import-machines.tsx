// The list in which the user selects machines. A selected machine shows what it becomes.
import { useState } from 'preact/hooks';
import { describeError } from '../../app/api';
import { isRunning, remarksOf, type Metadata } from '../../core/machine-import';
import { wordFor } from '../../forms/schema';
import { Note } from '../../ui/note';
import { Skeleton } from '../../ui/parts';
import { formatBytes } from '../../words/format';
import { t } from '../../texts/machine-import';
import type { Machine } from './import-source';
import { Select } from './import-target';

const MIB = 2 ** 20;
const FILTER_FROM = 8;

export interface Selected extends Machine {
    vmid: string;
    name: string;
    metadata?: Metadata;
    error?: unknown;
}

export interface Selection {
    items: Selected[];
    add: (machines: Machine[]) => void;
    remove: (machines: Machine[]) => void;
    change: (volid: string, changes: Partial<Selected>) => void;
    check: (volid: string, configuration?: string) => void;
    hasFreeId: (item: Selected) => boolean;
}

function describeHardware(metadata: Metadata): string {
    const {
        ostype = 'other',
        bios = 'seabios',
        sockets = 1,
        cores = 1,
        memory = 512,
    } = metadata['create-args'] ?? {};
    return t('hardware', {
        system: wordFor('ostype', String(ostype)),
        cores: Number(sockets) * Number(cores),
        memory: formatBytes(Number(memory) * MIB),
        firmware: wordFor('bios', String(bios)),
        disks: Object.values(metadata.disks ?? {})
            .map(({ size = 0 }) => formatBytes(size))
            .join(' + '),
    });
}

function Details({ item, selection }: { item: Selected; selection: Selection }) {
    const { volid, metadata, error } = item;
    const cure = { label: t('checkAgain'), run: () => selection.check(volid) };
    if (error !== undefined) return <Note tone="bad" text={describeError(error)} cure={cure} />;
    if (!metadata) return <Skeleton />;
    const input = (key: 'vmid' | 'name') => (
        <label class="field">
            {t(key)}
            <input
                name={key}
                value={item[key]}
                inputMode={key === 'vmid' ? 'numeric' : undefined}
                onInput={(event) => selection.change(volid, { [key]: event.currentTarget.value.trim() })}
            />
        </label>
    );
    const remarks = remarksOf(metadata);
    return (
        <>
            <p>{describeHardware(metadata)}</p>
            <div class="machine-inputs">
                {input('vmid')}
                {input('name')}
                {metadata.configuration && (
                    <Select
                        name="configuration"
                        label={t('configuration')}
                        value={metadata.configuration}
                        choices={metadata.configurations ?? []}
                        onChange={(size) => selection.check(volid, size)}
                    />
                )}
            </div>
            {!selection.hasFreeId(item) && <Note tone="bad" text={t('takenId', { vmid: item.vmid })} />}
            {isRunning(metadata) && <Note tone="bad" text={t('guest-is-running')} cure={cure} />}
            {remarks.length > 0 && (
                <ul class="muted">
                    {remarks.map(([type, keys]) => (
                        <li key={type}>{t.known(type).replace('{key}', keys)}</li>
                    ))}
                </ul>
            )}
        </>
    );
}

export function MachineList({ machines, selection }: { machines: Machine[]; selection: Selection }) {
    const [filter, setFilter] = useState('');
    const itemOf = ({ volid }: Machine) => selection.items.find((item) => item.volid === volid);
    const shown = machines.filter(
        (machine) => itemOf(machine) || machine.title.toLowerCase().includes(filter.toLowerCase()),
    );
    const box = (list: Machine[]) => (
        <input
            type="checkbox"
            checked={list.length > 0 && list.every(itemOf)}
            onChange={(event) => (event.currentTarget.checked ? selection.add : selection.remove)(list)}
        />
    );
    return (
        <>
            <div class="row">
                <label class="check grow">
                    {box(shown)}
                    {t('all')}
                </label>
                {machines.length >= FILTER_FROM && (
                    <input
                        type="search"
                        aria-label={t('filter')}
                        placeholder={t('filter')}
                        value={filter}
                        onInput={(event) => setFilter(event.currentTarget.value)}
                    />
                )}
            </div>
            <ul class="machines">
                {shown.map((machine) => {
                    const item = itemOf(machine);
                    return (
                        <li key={machine.volid}>
                            <label class="check">
                                {box([machine])}
                                <b class="grow">{machine.title}</b>
                                <small class="muted">{`${machine.place} · ${formatBytes(machine.size)}`}</small>
                            </label>
                            {item && (
                                <div class="machine-details">
                                    <Details item={item} selection={selection} />
                                </div>
                            )}
                        </li>
                    );
                })}
            </ul>
        </>
    );
}
