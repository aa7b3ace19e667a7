// The settings that the node's preset gives a new guest, and how they go into the form and its request.
import { useRef } from 'preact/hooks';
import { request } from '../../app/api';
import { useLookups, type Lookup } from '../../app/use-api';
import { filled } from '../../core/form-request';
import type { GuestKind } from '../../core/guest/gallery';
import { launchGroupOf, type LaunchGroup } from '../../core/guest/launch';
import { toText, toValues, type Values } from '../../core/schema';
import type { FormGroup } from '../../forms/form';
import { schemaOf } from '../../forms/schema';
import { t as guest } from '../../texts/guest';
import { t as hardware } from '../../texts/hardware';

/** These have no effect, are obsolete, or get their value from the creation or from other inputs. */
export const NOT_FOR_NEW_GUESTS = [
    'autostart',
    'bootdisk',
    'boot.legacy',
    'cdrom',
    'hardware-version',
    'keephugepages',
    'pci-layout',
    'rootfs',
    'smp',
    'spice_enhancements',
    'tdf',
    'template',
];
const GROUPS: LaunchGroup[] = [
    'processor',
    'memory',
    'disks',
    'network',
    'system',
    'drives',
    'devices',
    'cloudinit',
    'options',
];
const LEADING = [
    'cpu.cputype',
    'sockets',
    'vcpus',
    'cpulimit',
    'cpuunits',
    'preset',
    'ostype',
    'unprivileged',
    'features',
    'bios',
    'machine.type',
    'scsihw',
    'boot.order',
    'agent',
    'efidisk0',
    'tpmstate0',
    'ciuser',
    'cipassword',
    'description',
];

export const typeOf = (kind: GuestKind) => (kind === 'vm' ? 'qemu' : 'lxc');
export const launchMethod = (kind: GuestKind) => `POST /nodes/{node}/launch/${typeOf(kind)}`;

export type Previews = (values: Values) => Lookup<Values> | undefined;

/** Asks the node what a launch with these values would give. The last answer stays until the next has arrived. */
export function usePreviews(kind: GuestKind, node: string): Previews {
    const last = useRef<Lookup<Values>>(undefined);
    const lookUp = useLookups(async (key) =>
        toValues(
            await request<object>(`GET /nodes/{node}/launch/${typeOf(kind)}`, JSON.parse(key) as Values),
        ),
    );
    return ({ preset = '', storage = '', image = '', drivers = '', password = '' }) => {
        const own: Values =
            kind === 'vm'
                ? { image, drivers: preset.startsWith('windows') ? drivers : '' }
                : { 'with-password': password && '1' };
        return (last.current =
            lookUp(JSON.stringify(filled({ node, preset, storage, ...own }))) ?? last.current);
    };
}

/** Returns the values that the guest gets for the inputs that the request leaves out. */
export function impliedValues(kind: GuestKind, preview: Values | undefined, { ostype }: Values): Values {
    const { fields } = schemaOf(launchMethod(kind));
    const all: Values = { ...(kind === 'ct' && { unprivileged: '1' }), ...preview };
    if ((ostype || all.ostype)?.startsWith('w')) all.localtime = '1';
    const hasInput = (name: string) =>
        Object.hasOwn(fields, name) && !['cores', 'memory', ...NOT_FOR_NEW_GUESTS].includes(name);
    return Object.fromEntries(Object.entries(all).filter(([name]) => hasInput(name)));
}

/**
 * The node applies the preset, so the request has only what differs. An emptied input means the API's default.
 * The API's controller is too old for a new VM, so the default of scsihw is the preset's.
 */
export function withoutImplied(kind: GuestKind, implied: Values, values: Values): Values {
    const { fields } = schemaOf(launchMethod(kind));
    const differences = Object.entries(implied).map(([name, value]) => {
        const wanted = values[name] || (name === 'scsihw' ? value : toText(fields[name].default));
        return [name, wanted === value ? '' : wanted];
    });
    return { ...values, ...Object.fromEntries(differences) };
}

function titleOf(group: LaunchGroup): string {
    if (group === 'cloudinit') return guest('cloudInit');
    return group === 'options' ? guest('options') : hardware(group);
}

/** Groups the advanced inputs as the guest's page will, each group with its usual inputs first. */
export function advancedGroups(kind: GuestKind, names: string[]): FormGroup[] {
    const ranked = [
        ...new Set([
            ...LEADING.filter((name) => names.includes(name)),
            ...names.filter((name) => name !== 'amd-sev'),
            ...names,
        ]),
    ];
    return GROUPS.map((group) => ({
        title: titleOf(group),
        names: ranked.filter((name) => launchGroupOf(typeOf(kind), name) === group),
    }));
}
