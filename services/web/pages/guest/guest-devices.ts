// The forms that add a device to a guest.
import { resourcesOf } from '../../app/resources';
import {
    isCloudInit,
    isDevice,
    isDisk,
    isFolderType,
    newDisk,
    withMedium,
} from '../../core/guest/guest-config';
import type { Guest } from '../../core/resource';
import { fieldOf, freeSlot, stemOf, type Fields, type Values } from '../../core/schema';
import { storageChoices, storageNames, volumeChoice } from '../../forms/choices';
import { labelOf } from '../../forms/schema';
import { spaceNote } from '../../forms/size-notes';
import type { FormSpec } from '../../forms/use-form';
import { t as common } from '../../texts/common';
import { t } from '../../texts/guest';
import { t as hardware } from '../../texts/hardware';
import { addressOf, fieldsOf, methodOf, type GuestConfig } from './guest-config';
import { deviceInputs } from './guest-edit-forms';

const BUSES = ['scsi', 'virtio', 'sata', 'ide'];

/** What the node offers to a new device. */
export interface Offers {
    isos: string[];
    bridges: Values[];
    loaded?: boolean;
}

export interface DeviceForm {
    name: string;
    label: string;
    /** The setting that the form makes, and a value that tells its kind. */
    setting: string;
    sample?: string;
    form: Partial<FormSpec>;
}

type Slot = (stem: string) => string;

/** The inputs that describe a new disk. The forms for new guests use them too. */
export function diskInputs(): Fields {
    return {
        'disk-storage': { type: 'string', help: t('diskStorageHelp') },
        'disk-size': { type: 'number', help: t('diskSizeHelp') },
        'import-from': { type: 'string', help: t('importHelp') },
        iso: { type: 'string', help: t('isoHelp') },
        bus: { type: 'string', required: true, values: BUSES },
        'mount-path': { type: 'string', required: true, help: t('mountPathHelp') },
    };
}

function slotFinder(guest: Guest, config: GuestConfig): Slot {
    const used = Object.keys({ ...config.values, ...config.pending });
    return (stem) => freeSlot(fieldsOf(guest), stem, used) ?? '';
}

/** Offers the formats where the storage in the input `storageInput` has a choice of them. */
export function formatInput(guest: Guest, storageInput: string): Pick<FormSpec, 'absent' | 'notes'> {
    const isFolder = (storage: string) =>
        resourcesOf('storage').some(
            ({ node, name, plugintype }) =>
                node === guest.node && name === storage && isFolderType(plugintype),
        );
    return {
        absent: (values) => (isFolder(values[storageInput]) ? [] : ['format']),
        notes: ({ format }, set) => {
            const cure = { label: hardware('useQcow2'), run: () => set('format', 'qcow2') };
            return [(format === 'raw' || format === 'vmdk') && { text: hardware('noSnapshots'), cure }];
        },
    };
}

/** The input for the medium of a CD drive. */
export function mediumInput(guest: Guest, offers: Offers): Partial<FormSpec> {
    const [storage] = storageNames(guest.node, 'iso');
    const cure = { label: hardware('addIso'), href: storage ? `/storage/${storage}/iso` : '/storage' };
    return {
        extra: diskInputs(),
        only: ['iso'],
        choices: { iso: offers.isos.map(volumeChoice) },
        help: { iso: '' },
        notes: () => [
            offers.loaded && offers.isos.length === 0 && { text: hardware('noIsos'), tone: 'info', cure },
        ],
    };
}

function onStorage(guest: Guest, only: string[], toRequest: (values: Values) => Values): Partial<FormSpec> {
    const content = guest.type === 'qemu' ? 'images' : 'rootdir';
    const [storage = ''] = storageNames(guest.node, content);
    const extra = diskInputs();
    extra['disk-storage'].required = true;
    extra.format = { type: 'string', required: true, values: ['qcow2', 'raw', 'vmdk'] };
    extra['pre-enrolled-keys'] = { type: 'boolean', default: true };
    extra.backup = { type: 'boolean', default: true };
    const cure = { label: hardware('addStorage'), href: '/storage?add=1' };
    return {
        extra,
        only,
        initial: { 'disk-storage': storage, 'disk-size': '8', bus: 'scsi', format: 'qcow2' },
        choices: { 'disk-storage': storageChoices(guest.node, content) },
        labels: { backup: hardware('inBackups') },
        help: { 'disk-storage': '', 'import-from': '' },
        effective: { 'import-from': hardware('blankDisk') },
        notes: (values) => [
            !storage && { text: hardware('noStorage'), cure, blocks: true },
            only.includes('disk-size') &&
                spaceNote(guest.node, values['disk-storage'], Number(values['disk-size']), 'disk-size'),
        ],
        toRequest,
    };
}

function vmDisk(guest: Guest, slot: Slot): DeviceForm {
    const only = ['disk-storage', 'disk-size', 'format', 'bus', 'import-from'];
    const form = onStorage(guest, only, (values) => {
        const disk = newDisk(values['disk-storage'], values['disk-size'], values['import-from']);
        return { [slot(values.bus)]: values.format ? `${disk},format=${values.format}` : disk };
    });
    const format = formatInput(guest, 'disk-storage');
    const design: Partial<FormSpec> = {
        absent: (values) => [...format.absent!(values), ...(values['import-from'] ? ['disk-size'] : [])],
        notes: (values, set) => [...form.notes!(values, set), ...format.notes!(values, set)],
        errorsAt: Object.fromEntries(BUSES.map((bus) => [slot(bus), 'disk-size'])),
    };
    return { name: 'disk', label: t('disk'), setting: 'scsi0', form: { ...form, ...design } };
}

function vmDrives(guest: Guest, slot: Slot, offers: Offers): DeviceForm[] {
    const setting = slot('ide') || slot('sata');
    const cloudInit = onStorage(guest, ['disk-storage'], (values) => ({
        [setting]: `${values['disk-storage']}:cloudinit`,
    }));
    const cd = {
        ...mediumInput(guest, offers),
        toRequest: (values: Values) => ({ [setting]: withMedium('', values.iso) }),
    };
    // The node keeps these two raw, and a snapshot copies them.
    const state = (name: string, more: string[], options: (values: Values) => string): DeviceForm => ({
        name,
        label: labelOf(name),
        setting: name,
        form: onStorage(guest, ['disk-storage', ...more], (values) => ({
            [name]: `${values['disk-storage']}:1,${options(values)}`,
        })),
    });
    const keys = 'pre-enrolled-keys';
    return [
        vmDisk(guest, slot),
        { name: 'cd', label: t('cdDrive'), setting, sample: 'none,media=cdrom', form: cd },
        { name: 'cloudinit', label: t('cloudInitDrive'), setting, sample: ':cloudinit', form: cloudInit },
        state('efidisk0', [keys], (values) => `efitype=4m,${keys}=${values[keys] ?? 1}`),
        state('tpmstate0', [], () => 'version=v2.0'),
    ];
}

function mountPoint(guest: Guest, slot: Slot): DeviceForm {
    const form = onStorage(guest, ['mount-path', 'disk-storage', 'disk-size', 'backup'], (values) => {
        const volume = newDisk(values['disk-storage'], values['disk-size']);
        return { [slot('mp')]: `${volume},mp=${values['mount-path'] ?? ''},backup=${values.backup ?? 1}` };
    });
    return { name: 'mp', label: labelOf('mp'), setting: 'mp0', form };
}

function firstValue(guest: Guest, name: string, offers: Offers): string {
    const stem = stemOf(name);
    if (stem !== 'net') return stem === 'serial' ? 'socket' : '';
    const bridge = offers.bridges[0] ? `,bridge=${offers.bridges[0].iface}` : '';
    return guest.type === 'qemu' ? `virtio${bridge}` : `name=${name.replace('net', 'eth')}${bridge},ip=dhcp`;
}

/** Completes a form that adds something to the configuration. The digest keeps it from taking a slot twice. */
export function addingForm(
    guest: Guest,
    config: GuestConfig,
    title: string,
    form: Partial<FormSpec>,
): FormSpec {
    const method = methodOf(guest, guest.type === 'qemu' ? 'POST' : 'PUT', '/config');
    const current = { digest: config.values.digest ?? '' };
    return { title, verb: common('add'), method, fixed: addressOf(guest), current, wait: true, ...form };
}

/** Returns the kinds of devices that the guest can get. A new kind in the API appears here by itself. */
export function deviceForms(guest: Guest, config: GuestConfig, offers: Offers): DeviceForm[] {
    const fields = fieldsOf(guest);
    const slot = slotFinder(guest, config);
    const isFree = (name: string) => !fieldOf(fields, name)?.unbuilt && !config.values[name];
    const others = Object.entries(fields)
        .map(([name, field]) => (field.maxIndex === undefined ? name : slot(name)))
        .filter((name) => isDevice(name) && !isDisk(name) && isFree(name))
        .map((name) => ({
            name: stemOf(name),
            label: labelOf(name).replace(` (${name})`, ''),
            setting: name,
            form: {
                ...deviceInputs(guest, name, config.values, offers.bridges),
                initial: { [name]: firstValue(guest, name, offers) },
            },
        }));
    const drives = guest.type === 'qemu' ? vmDrives(guest, slot, offers) : [mountPoint(guest, slot)];
    const hasCloudInit = Object.entries(config.values).some(
        ([name, value]) => isDisk(name) && isCloudInit(value),
    );
    return [...drives.filter(({ name }) => (name === 'cloudinit' ? !hasCloudInit : isFree(name))), ...others];
}

/** Returns the form that puts an unused volume back into use. */
export function attachForm(guest: Guest, config: GuestConfig, unused: string): Partial<FormSpec> {
    const slot = slotFinder(guest, config);
    const volume = config.values[unused];
    const shared = { extra: diskInputs(), verb: t('attach'), initial: { bus: 'scsi' } };
    if (guest.type === 'qemu') {
        return { ...shared, only: ['bus'], toRequest: (values) => ({ [slot(values.bus)]: volume }) };
    }
    const toRequest = (values: Values) => ({ [slot('mp')]: `${volume},mp=${values['mount-path'] ?? ''}` });
    return { ...shared, only: ['mount-path'], toRequest };
}
