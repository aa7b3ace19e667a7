// Turns the further disks and interfaces of a new guest into settings that match those of its preset.
import { cardOf, groupOf, type HardwareCard } from './guest-config';
import { stemOf, toValues, type Values } from '../schema';

/** A SATA controller has six ports, and the system takes one. */
export const FURTHER_MAX = 5;

/** A form keeps the rows in one value. */
export function readRows(text = ''): Values[] {
    return text ? (JSON.parse(text) as object[]).map(toValues) : [];
}

export function writeRows(rows: Values[]): string {
    return rows.length > 0 ? JSON.stringify(rows) : '';
}

function freeNames(stem: string, preset: Values): string[] {
    return Array.from({ length: 2 * FURTHER_MAX }, (_, index) => stem + index).filter(
        (name) => !preset[name],
    );
}

const joined = (...parts: (string | false | undefined)[]) => parts.filter(Boolean).join(',');

/**
 * `preset` is the answer of the preview. A VM's disk gets the bus and the options of the system's disk.
 * `isFolder` tells whether a storage needs QCOW2 for snapshots.
 */
export function furtherDisks(preset: Values, rows: Values[], isFolder: (storage: string) => boolean): Values {
    const isVm = preset.drive !== 'rootfs';
    const names = freeNames(isVm ? stemOf(preset.drive) : 'mp', preset);
    const [volume, ...options] = preset[preset.drive].split(',');
    const shared = options.filter((option) => !/^(import-from|format)=/.test(option));
    const formatOn = (storage: string) =>
        volume.startsWith(`${storage}:`)
            ? options.find((option) => option.startsWith('format='))
            : isFolder(storage) && 'format=qcow2';
    const settingOf = ({ storage, size, path }: Values) =>
        isVm
            ? joined(`${storage}:${size}`, formatOn(storage), ...shared)
            : `${storage}:${size},mp=${path},backup=1`;
    return Object.fromEntries(rows.map((row, index) => [names[index], settingOf(row)]));
}

/** Each gets the model of the first interface. Only the first has a gateway. */
export function furtherInterfaces(preset: Values, rows: Values[]): Values {
    const settings = rows.flatMap(({ bridge, vlan, address }, at) => {
        const index = at + 1;
        const link = joined(`bridge=${bridge}`, vlan && `tag=${vlan}`);
        const ip = address?.includes(':') ? `ip6=${address}` : `ip=${address || 'dhcp'}`;
        if (preset.drive === 'rootfs') return [[`net${index}`, `name=eth${index},${link},${ip}`]];
        const card = [`net${index}`, `${preset.net0.split(',')[0]},${link}`];
        return preset.ipconfig0 ? [card, [`ipconfig${index}`, ip]] : [card];
    });
    return Object.fromEntries(settings);
}

export type LaunchGroup = HardwareCard | 'cloudinit' | 'options';

/** Returns the card of Hardware, or the tab, on which a setting or a part of one will be. */
export function launchGroupOf(type: string, input: string): LaunchGroup {
    const [name] = input.split('.');
    if (name === 'affinity') return 'processor';
    if (name === 'hugepages') return 'memory';
    if (/^(preset|ostype|boot|agent|arch|kvm|acpi|smbios1|amd-sev|unprivileged|features)$/.test(name))
        return 'system';
    if (type === 'lxc' && /^(nameserver|searchdomain)$/.test(name)) return 'network';
    const group = groupOf(type, name);
    if (group === 'hardware') return cardOf(name);
    return group === 'cloudinit' ? group : 'options';
}
