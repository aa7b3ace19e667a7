// Says in words what the settings of a guest's hardware mean.
import { bootOrder } from '../../core/guest/boot-order';
import { formatOfDisk, isCd, isCloudInit, isDisk, ownDisks, sizeBytes } from '../../core/guest/guest-config';
import { parseProperty } from '../../core/property';
import type { Guest } from '../../core/resource';
import { fieldOf, isOn, stemOf, type Values } from '../../core/schema';
import { describeMachine } from '../../forms/device-choices';
import { describeValue } from '../../forms/describe';
import { labelOf, partsOf, wordFor } from '../../forms/schema';
import { formatBytes } from '../../words/format';
import { t as guestWords } from '../../texts/guest';
import { t } from '../../texts/hardware';
import { fieldsOf } from './guest-config';

const MIB = 2 ** 20;
const line = (...items: unknown[]) => items.filter(Boolean).join(' · ');

export function partsIn(guest: Guest, name: string, value = ''): Values {
    return parseProperty(value, partsOf(fieldOf(fieldsOf(guest), name)));
}

/** Names a device by its use, such as "CD drive (ide2)". */
export function titleOf(name: string, value = ''): string {
    if (!/^(ide|sata|scsi|virtio)\d/.test(name)) return labelOf(name);
    return `${guestWords(isCloudInit(value) ? 'cloudInitDrive' : isCd(value) ? 'cdDrive' : 'disk')} (${name})`;
}

export function describeProcessor(guest: Guest, values: Values): string {
    const { cores = '', sockets = '1', vcpus, cpulimit, cpuunits } = values;
    const isVm = guest.type === 'qemu';
    const count = t('cores', { count: cores || 1 });
    return line(
        isVm || cores ? count : t('allCores'),
        isVm && t('sockets', { count: sockets || 1 }),
        isVm && (partsIn(guest, 'cpu', values.cpu).cputype ?? 'kvm64'),
        Number(vcpus) > 0 && t('activeCpus', { count: vcpus }),
        Number(cpulimit) > 0 && t('cpuLimit', { count: cpulimit }),
        cpuunits && t('cpuWeight', { count: cpuunits }),
    );
}

export function memoryBytes(value = ''): number {
    return Number(value.replace('current=', '') || 512) * MIB;
}

export function describeMemory(guest: Guest, { memory, balloon, swap }: Values): string {
    return line(
        formatBytes(memoryBytes(memory)),
        balloon === '0' && t('noBalloon'),
        Number(balloon) > 0 && t('minimum', { size: formatBytes(memoryBytes(balloon)) }),
        guest.type === 'lxc' && t('swap', { size: formatBytes(memoryBytes(swap)) }),
    );
}

function describeDisk(guest: Guest, name: string, value: string): string {
    const parts = partsIn(guest, name, value);
    const volume = parts.file ?? parts.volume ?? '';
    const storage = volume.split(':')[0];
    if (isCloudInit(value)) return t('onStorage', { storage });
    if (isCd(value) && volume === 'cdrom') return t('hostDrive');
    if (isCd(value)) return volume === 'none' ? t('emptyDrive') : volume.replace(/^[^/]*:iso\//, '');
    const bytes = sizeBytes(parts.size ?? '');
    const isOwn = ownDisks({ [name]: value }).length > 0;
    const isLeftOut = parts.backup === '0';
    return line(
        bytes && isOwn ? t('sizeOn', { size: formatBytes(bytes), storage }) : volume,
        parts.mp && t('at', { path: parts.mp }),
        bytes && guest.type === 'qemu' && formatOfDisk(value).toUpperCase().replace('RAW', 'Raw'),
        parts.cache && wordFor('cache', parts.cache),
        ...['discard', 'ssd', 'iothread', 'ro', 'pre-enrolled-keys'].map(
            (part) => isOn(parts[part]) && labelOf(part),
        ),
        parts.version,
        isLeftOut && t('notInBackup'),
    );
}

function describeInterface(guest: Guest, name: string, value: string): string {
    const parts = partsIn(guest, name, value);
    return line(
        parts.name,
        parts.bridge ?? t('noBridge'),
        parts.tag && `VLAN ${parts.tag}`,
        parts.trunks && `${labelOf('net.trunks')} ${parts.trunks.replaceAll(';', ', ')}`,
        parts.model && wordFor('net.model', parts.model).replace(/ ?\(.*/, ''),
        ...[parts.ip, parts.ip6].map((address) => address?.replace('dhcp', 'DHCP')),
        parts.macaddr ?? parts.hwaddr,
        parts.mtu && parts.mtu !== '1' && `MTU ${parts.mtu}`,
        parts.rate && `${parts.rate} MB/s`,
        isOn(parts.firewall) && labelOf('firewall'),
        isOn(parts.link_down) && t('disconnected'),
    );
}

/** Returns one line for a device or a setting. A setting that is not set gives its effective value. */
export function describeDevice(guest: Guest, name: string, value = ''): string {
    if (isDisk(name)) return describeDisk(guest, name, value);
    if (stemOf(name) === 'net') return describeInterface(guest, name, value);
    if (name === 'machine') return describeMachine(partsIn(guest, name, value).type ?? '');
    return describeValue(name, fieldOf(fieldsOf(guest), name), value);
}

export function describeBoot(values: Values): string {
    const titles = bootOrder(values).map((name) => titleOf(name, values[name]));
    return titles.join(' → ') || t('nothing');
}
