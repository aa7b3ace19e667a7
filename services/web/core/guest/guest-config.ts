// Sorts the settings of a guest into the tabs of its page, and tells what they mean.
import { stemOf, toText, type Values } from '../schema';
import { storageType } from '../storage-types';

export type SettingGroup = 'hardware' | 'cloudinit' | 'options' | 'hidden';

const DISK = /^((ide|sata|scsi|virtio|mp|efidisk|tpmstate|unused)\d+|rootfs)$/;
const DEVICE = /^(net|usb|hostpci|serial|parallel|audio|rng|virtiofs|dev|numa)\d+$|^(watchdog|ivshmem)$/;
const MACHINE =
    /^(memory|balloon|shares|allow-ksm|swap|cores|sockets|vcpus|cpu|cpulimit|cpuunits|bios|machine|vga|scsihw)$/;
const CLOUD_INIT = /^(ci[a-z]+|sshkeys|ipconfig\d+|nameserver|searchdomain)$/;
// Parameters of the request, settings of other tabs, and state that Atoll keeps itself.
const HIDDEN =
    /^(node|vmid|delete|digest|revert|defer|force|skiplock|background_delay|description|tags|template|lock|meta|parent)$/;

export function groupOf(type: string, name: string): SettingGroup {
    if (HIDDEN.test(name)) return 'hidden';
    if (DISK.test(name) || DEVICE.test(name) || MACHINE.test(name)) return 'hardware';
    return type === 'qemu' && CLOUD_INIT.test(name) ? 'cloudinit' : 'options';
}

export function isDisk(name: string): boolean {
    return DISK.test(name);
}

export function isDevice(name: string): boolean {
    return DISK.test(name) || DEVICE.test(name);
}

/**
 * Tells whether a running guest can lose the device as soon as it is removed. All others, such as SATA disks and
 * mount points, stay until the next start. `config` has the values in effect.
 */
export function isUnpluggable(type: string, config: Values, name: string): boolean {
    if (!config[name]) return false;
    if (type !== 'qemu') return stemOf(name) === 'net';
    const word = { scsi: 'disk', virtio: 'disk', net: 'network', usb: 'usb' }[stemOf(name)];
    const { hotplug = '1' } = config;
    return word !== undefined && (hotplug === '1' || hotplug.split(/[,; ]/).includes(word));
}

export function isUnused(name: string): boolean {
    return stemOf(name) === 'unused';
}

export function isCloudInit(value: string): boolean {
    return /(:|-)cloudinit(\.\w+)?(,|$)/.test(value);
}

export function isCd(value: string): boolean {
    return /(^|,)media=cdrom(,|$)/.test(value) && !isCloudInit(value);
}

/** Returns a CD drive with another medium, and with its other settings. */
export function withMedium(drive: string, iso: string): string {
    const others = drive.split(',').filter((part) => part.includes('=') && !/^(file|size|media)=/.test(part));
    return [iso || 'none', 'media=cdrom', ...others].join(',');
}

export function formatOfDisk(value: string): string {
    return (/(?:^|,)format=(\w+)/.exec(value) ?? /\.(qcow2|vmdk)(?:,|$)/.exec(value))?.[1] ?? 'raw';
}

/** Tells whether a type of storage keeps disks as files, which have a choice of formats. */
export function isFolderType(plugintype = ''): boolean {
    const { kind, keys } = storageType(plugintype);
    return (kind === 'folder' || kind === 'share') && keys.includes('snapshot-as-volume-chain');
}

export type HardwareCard = 'processor' | 'memory' | 'disks' | 'drives' | 'network' | 'devices' | 'system';

export function cardOf(name: string, value = ''): HardwareCard {
    if (/^(efidisk|tpmstate)\d$/.test(name)) return 'system';
    if (isDisk(name)) return isCd(value) || isCloudInit(value) ? 'drives' : 'disks';
    if (isDevice(name)) return stemOf(name) === 'net' ? 'network' : 'devices';
    if (/^(memory|balloon|shares|allow-ksm|swap)$/.test(name)) return 'memory';
    return /^(cores|sockets|vcpus|cpu\w*)$/.test(name) ? 'processor' : 'system';
}

export interface Disk {
    name: string;
    volume: string;
    /** As in the configuration, such as "32G"; '' if unknown. */
    size: string;
}

/** Returns the disks that hold the guest's data: no CD, no cloud-init drive, no folder or device of the node. */
export function ownDisks(config: Values): Disk[] {
    return Object.entries(config)
        .filter(([name, value]) => isDisk(name) && !/(^|,)media=cdrom(,|$)/.test(value))
        .map(([name, value]) => ({
            name,
            volume:
                (/(?:^|,)(?:file|volume)=([^,]*)/.exec(value) ?? /(?:^|,)([^,=]*)(?:,|$)/.exec(value))?.[1] ??
                '',
            size: /(?:^|,)size=([^,]*)/.exec(value)?.[1] ?? '',
        }))
        .filter((disk) => /^[^/]+:/.test(disk.volume))
        .sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
}

/** Converts a size of a configuration, such as "32G", to bytes. */
export function sizeBytes(size: string): number | undefined {
    const match = /^(\d+(?:\.\d+)?)([KMGT]?)$/.exec(size);
    return match ? Number(match[1]) * 1024 ** (match[2] ? 'KMGT'.indexOf(match[2]) + 1 : 0) : undefined;
}

export interface PendingRow {
    key?: string;
    value?: string | number;
    pending?: string | number;
    delete?: number;
}

/** Returns, for each setting that waits for a restart, the value that is still in effect. */
export function pendingValues(rows: PendingRow[]): Values {
    const waiting = rows.filter((row) => row.delete || row.pending !== undefined);
    return Object.fromEntries(waiting.map((row) => [row.key, toText(row.value)]));
}

/** Returns the value that makes a new disk, as a copy of an image if one is named. */
export function newDisk(storage: string, sizeGib: string, image = ''): string {
    if (storage === '') return '';
    return image ? `${storage}:0,import-from=${image}` : `${storage}:${sizeGib}`;
}
