// The entries of a mapping: for each node, the device or folder that the name stands for.
import { call } from '../../app/api';
import { useLoad } from '../../app/use-api';
import type { Option } from '../../core/choice';
import { formatProperty, parseProperty } from '../../core/property';
import type { Values } from '../../core/schema';
import { nodeNames } from '../../forms/choices';
import { pciDevices, usbDevices } from '../../forms/device-choices';
import { Hint, Input, type InputProps } from '../../forms/input';
import { Button } from '../../ui/button';
import { t as common } from '../../texts/common';
import { t } from '../../texts/mappings';

export type MappingKind = 'pci' | 'usb' | 'dir';

/** A device, with the parts that an entry needs for it. */
type Device = Option & { parts: Values };

const hex = (text = '') => text.replace(/^0x/, '');

async function readDevices(kind: MappingKind, node: string): Promise<Device[]> {
    if (kind === 'dir' || !nodeNames().includes(node)) return [];
    if (kind === 'usb') {
        const byId = (await usbDevices(node)).filter(({ value }) => value.includes(':'));
        return byId.map((option) => ({ ...option, parts: {} }));
    }
    const [options, rows] = await Promise.all([
        pciDevices(node),
        call('GET /nodes/{node}/hardware/pci', { node }),
    ]);
    return options.map((option) => {
        const { vendor, device, iommugroup = -1 } = rows.find(({ id }) => id === option.value) ?? {};
        const parts = {
            id: `${hex(vendor)}:${hex(device)}`,
            iommugroup: iommugroup < 0 ? '' : String(iommugroup),
        };
        return { ...option, parts: { ...parts, 'subsystem-id': '' } };
    });
}

interface EntryProps {
    kind: MappingKind;
    index: number;
    entry: Values;
    change: (entry?: Values) => void;
}

function Entry({ kind, index, entry, change }: EntryProps) {
    const devices = useLoad(`${kind} ${entry.node}`, () => readDevices(kind, entry.node)).data ?? [];
    const key = kind === 'usb' ? 'id' : 'path';
    const input = (part: string, label: string) => ({
        name: `map${index}.${part}`,
        label,
        field: { type: 'string' } as const,
        value: entry[part] ?? '',
        onChange: (value: string) =>
            change({ ...entry, ...devices.find((device) => device.value === value)?.parts, [part]: value }),
    });
    return (
        <div class="input input-parts mapping-entry">
            <Input {...input('node', common('node'))} suggestions={nodeNames()} />
            <Button
                kind="bare"
                icon="trash"
                label={t('removeEntry', { number: index + 1 })}
                onClick={() => change()}
            />
            <Input
                {...input(key, t(kind === 'dir' ? 'folder' : 'device'))}
                suggestions={kind === 'dir' ? undefined : devices}
            />
        </div>
    );
}

/** The value has one entry on each line. */
export function MappingEntries({ kind, value, error, label, onChange }: InputProps & { kind: MappingKind }) {
    const lines = value === '' ? [] : value.split('\n');
    const change = (index: number) => (entry?: Values) => {
        const changed = entry ? [formatProperty(entry, {}) || 'node='] : [];
        onChange([...lines.slice(0, index), ...changed, ...lines.slice(index + 1)].join('\n'));
    };
    const entries = lines.map((line) => parseProperty(line, {}));
    const node = nodeNames().find((name) => !entries.some((entry) => entry.node === name)) ?? nodeNames()[0];
    return (
        <fieldset class="input input-wide" name="map" aria-label={label} aria-describedby="map-hint">
            {entries.map((entry, index) => (
                <Entry key={index} {...{ kind, index, entry }} change={change(index)} />
            ))}
            <Hint id="map-hint" error={error} />
            <div>
                <Button icon="plus" onClick={() => change(lines.length)({ node })}>
                    {t('addEntry')}
                </Button>
            </div>
        </fieldset>
    );
}
