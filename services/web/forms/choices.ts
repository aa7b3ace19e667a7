// Suggests values for a parameter by its format: nodes, pools, groups, bridges and so on.
import { call, request } from '../app/api';
import { findGuest, resourcesOf } from '../app/resources';
import { may } from '../app/rights';
import { useLoad } from '../app/use-api';
import type { Choice, Option } from '../core/choice';
import { compareNames } from '../core/filter';
import { isMachineFile } from '../core/machine-import';
import { freeBytesOf } from '../core/resource';
import { splitList, toText, toValues, type Field, type Values } from '../core/schema';
import { isHypervisor } from '../core/storage-types';
import type { Method } from '../gen/api';
import { formatBytes } from '../words/format';
import { t } from '../texts/forms';
import { language } from '../words/words';
import type { Row } from './data';
import { cpuModels, machineTypes, pciDevices, usbDevices } from './device-choices';
import { keysOf } from './schema';

export type { Choice };

type Source = (node?: string) => Choice[] | Promise<Choice[]>;

export const CONTENT_TYPES = ['images', 'rootdir', 'iso', 'vztmpl', 'import', 'backup', 'snippets'];

function column(method: Method, key: string): Source {
    return async () => (await request<Row[]>(method)).map((row) => toText(row[key])).sort();
}

export function nodeNames(): string[] {
    return resourcesOf('node')
        .map((node) => node.node)
        .sort();
}

/** Returns the storages of a node that accept a type of content. An ESXi host accepts none. */
export function storageNames(node?: string, content?: string): string[] {
    const fitting = resourcesOf('storage').filter(
        (storage) =>
            (!node || storage.node === node) &&
            (!content ||
                (splitList(storage.content ?? '').includes(content) && !isHypervisor(storage.plugintype))),
    );
    return [...new Set(fitting.map((storage) => storage.name))].sort();
}

/** Like storageNames(), with the free space of each storage of the node. */
export function storageChoices(node: string, content: string): Choice[] {
    const storages = resourcesOf('storage').filter((storage) => storage.node === node);
    return storageNames(node, content).map((value) => {
        const bytes = freeBytesOf(storages.find(({ name }) => name === value));
        const free = bytes === undefined ? '' : ` (${t('free', { size: formatBytes(bytes) })})`;
        return { value, label: value + free };
    });
}

/** Shows a volume by the name of its file, with its storage below. */
export function volumeChoice(volid: string): Choice {
    return { value: volid, label: volid.replace(/^[^/]*\//, ''), detail: volid.split(':')[0] };
}

/** Returns the ids of a node's volumes of one type. A storage that does not answer adds none. */
export async function volumeIds(node: string, content: string): Promise<string[]> {
    const read = (storage: string) =>
        call('GET /nodes/{node}/storage/{storage}/content', { node, storage, content }).catch(() => []);
    const volumes = (await Promise.all(storageNames(node, content).map(read))).flat();
    return volumes
        .map((volume) => volume.volid ?? '')
        .filter((volid) => content !== 'import' || !isMachineFile(volid))
        .sort();
}

/** Returns the bridges of a node, and then its applied vnets, as far as the user may use them. */
export async function readBridges(node: string): Promise<Values[]> {
    const found = await call('GET /nodes/{node}/network', { node, type: 'any_bridge' });
    const rank = ({ type, iface }: Values) => `${Number(type === 'vnet')} ${iface}`;
    return found.map(toValues).sort((a, b) => compareNames(rank(a), rank(b)));
}

/** The label has the comment of a bridge or the alias of a vnet. */
export async function bridgeChoices(node?: string): Promise<Option[]> {
    return (node ? await readBridges(node) : []).map(({ iface, comments = '' }) => {
        const [alias] = comments.trim().split('\n');
        return { value: iface, label: alias ? `${iface} (${alias})` : iface };
    });
}

function guests(idOf: (type: string, vmid: number) => string): Source {
    return () =>
        resourcesOf('qemu', 'lxc')
            .sort((a, b) => a.vmid - b.vmid)
            .map(({ type, vmid, name }) => ({ value: idOf(type, vmid), label: `${name} (${vmid})` }));
}

async function pools(): Promise<Choice[]> {
    const rows = await call('GET /pools', {});
    return rows
        .map(({ poolid = '', 'display-name': label }) => ({
            value: poolid,
            label: label ?? poolid,
            detail: label && poolid,
        }))
        .sort((a, b) => compareNames(a.label, b.label));
}

async function privileges(): Promise<string[]> {
    const roles = await call('GET /access/roles', {});
    return [...new Set(roles.flatMap((role) => splitList(role.privs ?? '')))].sort();
}

async function tokens(): Promise<string[]> {
    const users = await call('GET /access/users', { full: 1 });
    return users.flatMap((user) => (user.tokens ?? []).map((token) => `${user.userid}!${token.tokenid}`));
}

/** Shows a resource of HA such as "vm:100" by the name of its guest. */
export function nameOfResource(sid: string): string {
    const guest = findGuest(sid.replace(/.*:/, ''));
    return guest ? `${guest.name} (${guest.vmid})` : sid;
}

const haResources = guests((type, vmid) => `${type === 'qemu' ? 'vm' : 'ct'}:${vmid}`);

async function managedGuests(): Promise<Choice[]> {
    if (!may('GET /cluster/ha/resources')) return [];
    const resources = await call('GET /cluster/ha/resources', {});
    return resources.map(({ sid = '' }) => ({ value: sid, label: nameOfResource(sid) }));
}

const SCHEDULES = ['*/15', 'hourly', '02:00', '21:00', 'mon..fri 22:00', 'sun 01:00', 'monthly'];

function ofNode(read: (node: string) => Promise<Choice[]>): Source {
    return (node = nodeNames()[0]) => (node ? read(node) : []);
}

// The keys are formats, or names of parameters.
const SOURCES = new Map<string, Source>([
    ['pve-node', nodeNames],
    ['pve-node-list', nodeNames],
    ['pve-storage-id-list', () => storageNames()],
    ['pve-storage-content-list', () => CONTENT_TYPES.map((value) => ({ value, label: t.known(value) }))],
    ['pve-vmid-list', guests((_, vmid) => String(vmid))],
    ['pve-ha-resource-id-list', managedGuests],
    ['pve-groupid-list', column('GET /access/groups', 'groupid')],
    ['pve-roleid-list', column('GET /access/roles', 'roleid')],
    ['pve-userid-list', column('GET /access/users', 'userid')],
    ['pve-tokenid-list', tokens],
    ['pve-priv-list', privileges],
    ['pve-poolid', pools],
    ['sid', haResources],
    ['bridge', bridgeChoices],
    ['import-from', ofNode(async (node) => (await volumeIds(node, 'import')).map(volumeChoice))],
    ['pve-calendar-event', () => SCHEDULES.map((value) => ({ value, label: t.known(value), detail: value }))],
    ['pve-ipv4-config', () => [{ value: 'dhcp', label: 'DHCP' }]],
    [
        'pve-ipv6-config',
        () => [
            { value: 'auto', label: 'SLAAC' },
            { value: 'dhcp', label: 'DHCP' },
        ],
    ],
    ['pve-ct-timezone', () => ['host', 'UTC', ...Intl.supportedValuesOf('timeZone')]],
    ['pve-hotplug-features', () => ['disk', 'network', 'usb', 'memory', 'cpu', 'cloudinit']],
    ['cpu.cputype', ofNode(cpuModels)],
    ['reported-model', ofNode(cpuModels)],
    ['machine.type', ofNode(machineTypes)],
    ['hostpci.host', ofNode(pciDevices)],
    ['usb.host', ofNode(usbDevices)],
    ['hostpci.mapping', column('GET /cluster/mapping/pci', 'id')],
    ['usb.mapping', column('GET /cluster/mapping/usb', 'id')],
    ['virtiofs.dirid', column('GET /cluster/mapping/dir', 'id')],
    ['target-storage', () => storageNames()],
    ['targetstorage', () => storageNames()],
    ['fleecing.storage', (node) => storageNames(node, 'images')],
    ['vmstatestorage', (node) => storageNames(node, 'images')],
]);

/**
 * Returns undefined if nothing suggests values for the parameter. Suggestions are only a help: if the user may
 * not list them, the input takes plain text.
 */
export function useSuggestions(
    name: string,
    field: Field,
    node: string | undefined,
    wanted: boolean,
): Choice[] | undefined {
    const sources = [...keysOf(name), field.format ?? ''].map((key) => SOURCES.get(key));
    const source = wanted ? sources.find(Boolean) : undefined;
    const key = `${name} ${source ? node : ''} ${language.value}`;
    const { data } = useLoad(key, async () => (await source?.(node)) ?? []);
    return source && (data ?? []);
}
