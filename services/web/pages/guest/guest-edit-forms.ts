// The forms that change the processor, the memory or one device of a guest.
import { h } from 'preact';
import { guestMenu } from '../../app/guest-actions';
import { resourcesOf } from '../../app/resources';
import { isCd, isDisk, ownDisks, sizeBytes } from '../../core/guest/guest-config';
import { refusedSettings } from '../../core/network/interfaces';
import type { Guest } from '../../core/resource';
import { fieldOf, isOn, stemOf, type Values } from '../../core/schema';
import { describeMachine } from '../../forms/device-choices';
import { Input, type InputProps } from '../../forms/input';
import { coresNote, memoryNote, spaceNote } from '../../forms/size-notes';
import type { FormSpec } from '../../forms/use-form';
import { t } from '../../texts/hardware';
import { bootForm } from './guest-boot-order';
import { addressOf, fieldsOf, methodOf } from './guest-config';
import { memoryBytes, partsIn } from './guest-describe';
import { ksmBox } from './guest-ksm';

type Design = Partial<FormSpec>;

export const PROCESSOR = ['cores', 'sockets', 'cpu', 'vcpus', 'cpulimit', 'cpuunits'];
export const MEMORY = ['memory', 'balloon', 'shares', 'allow-ksm', 'swap'];

/** The parts that a form shows first, by the stem of the setting. */
const FIRST_PARTS: Record<string, string[]> = {
    dev: ['path', 'deny-write'],
    hostpci: ['host', 'mapping', 'pcie', 'x-vga'],
    ipconfig: ['ip', 'gw', 'ip6', 'gw6'],
    machine: ['type'],
    net: [
        'name',
        'bridge',
        'tag',
        'trunks',
        'model',
        'ip',
        'gw',
        'ip6',
        'gw6',
        'rate',
        'mtu',
        'macaddr',
        'link_down',
    ],
    usb: ['host', 'mapping', 'usb3'],
    vga: ['type', 'memory'],
    virtiofs: ['dirid', 'cache'],
};
const DISK_PARTS = ['mp', 'cache', 'discard', 'ssd', 'iothread', 'backup', 'ro'];
// Moving and growing change these; an edit would only make the configuration wrong.
const VOLUME_PARTS = ['file', 'volume', 'size', 'format', 'import-from', 'media'];

const nodeOf = (guest: Guest) => resourcesOf('node').find(({ node }) => node === guest.node);

function processorForm(guest: Guest): Design {
    const max = nodeOf(guest)?.maxcpu ?? 0;
    const notes: FormSpec['notes'] = ({ cores, sockets }, set) => {
        const count = Number(cores || 1) * Number(sockets || 1);
        const run = () => {
            set('cores', String(max));
            if (Number(sockets) > 1) set('sockets', '1');
        };
        const note = coresNote(guest.node, count);
        return [note && { ...note, cure: { label: t('useCores', { count: max }), run } }];
    };
    if (guest.type === 'lxc') return { only: PROCESSOR, effective: { cores: t('allCores') }, notes };
    return {
        only: PROCESSOR,
        spread: ['cpu'],
        first: ['cores', 'sockets', 'cpu.cputype'],
        labels: { cores: t('coresPerSocket') },
        help: { cores: '', sockets: '', 'cpu.cputype': '' },
        notes,
    };
}

function memoryForm(guest: Guest, config: Values): Design {
    return {
        only: MEMORY,
        controls: { 'allow-ksm': (input) => ksmBox(input, guest.pool, config['allow-ksm']) },
        help: { memory: '', balloon: t('balloonHelp'), shares: t('sharesHelp') },
        notes: ({ memory }) => [memoryNote(guest.node, memoryBytes(memory))],
    };
}

/** Size is an input of its own. A larger one makes a second request, which grows the disk. */
function sizeInput(guest: Guest, name: string, config: Values): Design {
    const bytes = sizeBytes(ownDisks({ [name]: config[name] })[0]?.size ?? '');
    if (!bytes || /^(efidisk|tpmstate)/.test(name)) return {};
    const size = String(Number((bytes / 2 ** 30).toPrecision(6)));
    const storage = /([^,=:]+):/.exec(config[name])?.[1] ?? '';
    const growth = (values: Values) => Number(values['disk-size'] || NaN) - Number(size);
    return {
        extra: { 'disk-size': { type: 'number' } },
        help: { 'disk-size': t('sizeHelp') },
        current: { ...config, 'disk-size': size },
        errorsAt: { size: 'disk-size' },
        notes: (values, set) => {
            const cure = { label: t('keepSize'), run: () => set('disk-size', size) };
            const text = growth(values) < 0 ? t('cannotShrink', { size }) : t('badSize');
            if (!(growth(values) >= 0)) return [{ text, cure, blocks: true }];
            return [
                spaceNote(guest.node, storage, growth(values), 'disk-size'),
                growth(values) > 0 && guest.type === 'qemu' && { text: t('growInside'), tone: 'info' },
            ];
        },
        followUp: (values) => {
            const params = { ...addressOf(guest), disk: name, size: `${Number(values['disk-size'])}G` };
            return growth(values) > 0 ? { method: methodOf(guest, 'PUT', '/resize'), params } : undefined;
        },
        wait: true,
    };
}

function discardSwitch(input: InputProps) {
    const onChange = (value: string) => input.onChange(isOn(value) ? 'on' : '');
    return h(Input, { ...input, field: { type: 'boolean' }, onChange });
}

function diskForm(guest: Guest, name: string, config: Values): Design {
    const parts = (names: string[]) => names.map((part) => `${name}.${part}`);
    const stem = stemOf(name);
    const foreign = [
        ...(stem === 'virtio' ? ['ssd'] : []),
        ...(stem === 'ide' || stem === 'sata' ? ['iothread', 'ro'] : []),
    ];
    const isOwn = ownDisks({ [name]: config[name] }).length > 0;
    const backup = { type: 'boolean', default: true } as const;
    const size = sizeInput(guest, name, config);
    const hasBackup = /^(ide|sata|scsi|virtio|mp)$/.test(stem);
    return {
        ...size,
        extra: {
            ...size.extra,
            ...(hasBackup && { [`${name}.backup`]: backup }),
            ...(hasBackup &&
                stem !== 'mp' && { [`${name}.detect_zeroes`]: { type: 'boolean', default: true } as const }),
        },
        spread: [name],
        only: ['disk-size', name],
        first: ['disk-size', ...parts(isCd(config[name]) ? [] : DISK_PARTS)],
        hide: parts([...(isOwn ? VOLUME_PARTS : VOLUME_PARTS.slice(2)), ...foreign]),
        labels: { [`${name}.backup`]: t('inBackups') },
        controls: { [`${name}.discard`]: discardSwitch },
    };
}

/** A VLAN setting that the bridge cannot take is absent, unless the interface has it there and the user must remove it. */
function vlanInputs(name: string, before: Values, bridges: Values[]) {
    const bridgeOf = (values: Values) => bridges.find(({ iface }) => iface === values[`${name}.bridge`]);
    const refused = (values: Values) => refusedSettings(bridgeOf(values));
    const isKept = (values: Values, part: string) =>
        before[part] && before.bridge === values[`${name}.bridge`];
    const absent = (values: Values) =>
        refused(values)
            .filter((part) => !isKept(values, part))
            .map((part) => `${name}.${part}`);
    const notes: FormSpec['notes'] = (values, set) => {
        const wrong = refused(values).filter((part) => values[`${name}.${part}`]);
        const run = () => wrong.forEach((part) => set(`${name}.${part}`, ''));
        const bridge = bridgeOf(values);
        return [
            wrong.length > 0 && { text: t('notVlanAware', bridge), cure: { label: t('removeVlans'), run } },
            bridge && !isOn(bridge.active) && { text: t('bridgeInactive', bridge) },
        ];
    };
    return { absent, notes };
}

/** A running container does not notice that its interface has moved to another network. */
function needsNewLease({ type, status }: Guest, before: Values, after: Values): boolean {
    const hasMoved = ['bridge', 'tag'].some((part) => (before[part] ?? '') !== (after[part] ?? ''));
    return type === 'lxc' && status !== 'stopped' && hasMoved && [before.ip, before.ip6].includes('dhcp');
}

/** The inputs of a device other than a disk. The forms that add one use them too. */
export function deviceInputs(guest: Guest, name: string, config: Values, bridges: Values[] = []): Design {
    const first = FIRST_PARTS[stemOf(name)];
    if (!first || !fieldOf(fieldsOf(guest), name)?.parts) return { only: [name] };
    const key = (part: string) => `${name}.${part}`;
    const vlans = vlanInputs(name, partsIn(guest, name, config[name] ?? ''), bridges);
    const absent = (values: Values) => {
        const has = (part: string) => Boolean(values[key(part)]);
        const isStatic = (part: string) => (values[key(part)] ?? '').includes('/');
        const parts = {
            host: has('mapping') && !has('host'),
            mapping: has('host'),
            pcie: !(config.machine ?? '').includes('q35'),
            gw: !isStatic('ip'),
            gw6: !isStatic('ip6'),
        };
        return [
            ...Object.entries(parts).flatMap(([part, isAbsent]) => (isAbsent ? key(part) : [])),
            ...vlans.absent(values),
        ];
    };
    const effective = {
        'machine.type': describeMachine(''),
        [key('ip')]: t('noAddress'),
        [key('ip6')]: t('noAddress'),
        [key('mtu')]: guest.type === 'lxc' ? t('mtuOfBridge') : '1500',
    };
    const keepsLease = (values: Values) =>
        needsNewLease(
            guest,
            partsIn(guest, name, config[name] ?? ''),
            partsIn(guest, name, values[name] ?? ''),
        );
    const notes: FormSpec['notes'] = (values, set) => [
        ...vlans.notes(values, set),
        keepsLease(values) && { text: t('keepsLease') },
    ];
    const onDone: FormSpec['onDone'] = (_answer, _params, values) => {
        const [restart] = keepsLease(values) ? guestMenu([guest], ['reboot']) : [];
        if (restart && !restart.refusal) restart.run();
    };
    return { only: [name], spread: [name], first: first.map(key), absent, effective, notes, onDone };
}

/** `name` is a setting. The settings of the processor share one form, and so do those of the memory. */
export function editForm(guest: Guest, name: string, config: Values, bridges: Values[]): Design {
    if (PROCESSOR.includes(name)) return processorForm(guest);
    if (MEMORY.includes(name)) return memoryForm(guest, config);
    if (name === 'boot') return bootForm(guest, config);
    return isDisk(name) ? diskForm(guest, name, config) : deviceInputs(guest, name, config, bridges);
}
