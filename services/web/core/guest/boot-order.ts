// The devices that a VM can boot from, and their order.
import { isCd, isCloudInit } from './guest-config';
import type { Values } from '../schema';

const BOOTABLE = /^(ide|sata|scsi|virtio|net|hostpci|usb)\d+$/;
const order = new Intl.Collator('en', { numeric: true });

/** The letter of a device in the old form of `boot`: c for a disk, d for a CD, n for the network. */
function letterOf(name: string, value: string): string {
    if (/^(hostpci|usb)/.test(name)) return 'x';
    return name.startsWith('net') ? 'n' : isCd(value) ? 'd' : 'c';
}

/** Returns disks, then CD drives, then network cards, then devices of the node. */
export function bootDevices(config: Values): string[] {
    const key = (name: string) => letterOf(name, config[name]) + name;
    return Object.keys(config)
        .filter((name) => BOOTABLE.test(name) && config[name] !== '' && !isCloudInit(config[name]))
        .sort((a, b) => order.compare(key(a), key(b)));
}

/** Returns the order in effect, also where `boot` is missing or has the old form. */
export function bootOrder(config: Values): string[] {
    const devices = bootDevices(config);
    const listed = /(?:^|,)order=([^,]*)/.exec(config.boot ?? '');
    if (listed) return listed[1].split(';').filter((name) => devices.includes(name));
    const letters = (config.boot ?? '').replace('legacy=', '') || 'cdn';
    const preferred = devices.includes(config.bootdisk) ? [config.bootdisk, ...devices] : devices;
    return [...letters].flatMap(
        (letter) => preferred.find((name) => letterOf(name, config[name]) === letter) ?? [],
    );
}

/** Returns the list with one item at another index. */
export function moveItem<T>(items: T[], item: T, index: number): T[] {
    const rest = items.filter((other) => other !== item);
    return [...rest.slice(0, Math.max(0, index)), item, ...rest.slice(Math.max(0, index))];
}
