// Turns the metadata of machines of another hypervisor into requests that create VMs.

export interface Metadata {
    'create-args'?: Record<string, string | number | undefined>;
    disks?: Record<string, { volid?: string; size?: number }>;
    net?: Record<string, { model?: string; macaddr?: string; network?: string }>;
    warnings?: { type?: string; key?: string; value?: string; text?: string }[];
    'efi-options'?: string;
    configuration?: string;
    configurations?: string[];
}

export type Start = 'no' | 'after' | 'live';

/** What the user has chosen for all machines. */
export interface Target {
    storage: string;
    /** The bridge for each network of the source. '' leaves its interfaces unconnected. */
    bridges: Record<string, string>;
    keepsMacs: boolean;
    start: Start;
    pool?: string;
}

const GIB = 2 ** 30;

export function isMachineFile(volid: string): boolean {
    return /\.(ova|ovf|vmx)$/i.test(volid);
}

export function networksOf(machines: Metadata[]): string[] {
    const names = machines.flatMap(({ net = {} }) => Object.values(net).map(({ network = '' }) => network));
    return [...new Set(names)].sort();
}

export function diskBytesOf({ disks = {} }: Metadata): number {
    return Object.values(disks).reduce((sum, { size = 0 }) => sum + size, 0);
}

export function isRunning({ warnings = [] }: Metadata): boolean {
    return warnings.some(({ type }) => type === 'guest-is-running');
}

/** Returns each type of warning once, with the devices that it concerns. A running machine and the size have their own places. */
export function remarksOf({ warnings = [] }: Metadata): [type: string, keys: string][] {
    const types = new Set(
        warnings
            .map(({ type = '' }) => type)
            .filter((type) => type !== 'guest-is-running' && type !== 'configuration-chosen'),
    );
    const keysOf = (wanted: string) => warnings.filter(({ type }) => type === wanted).map(({ key }) => key);
    return [...types].map((type) => [type, keysOf(type).join(', ')]);
}

/** Returns the lowest id from `first` on that is not taken. */
export function freeId(first: number, isTaken: (vmid: number) => boolean): number {
    let vmid = first;
    while (isTaken(vmid)) vmid++;
    return vmid;
}

export function findFingerprint(text: string): string | undefined {
    return /([0-9A-F]{2}:){31}[0-9A-F]{2}/.exec(text)?.[0];
}

/** Returns the parameters of POST /nodes/{node}/qemu, without the node and the id. */
export function createParams(
    metadata: Metadata,
    target: Target,
): Record<string, string | number | undefined> {
    const { storage, bridges, keepsMacs, start, pool } = target;
    const disks = Object.entries(metadata.disks ?? {}).map(([drive, { volid, size = 0 }]) => [
        drive,
        volid ? `${storage}:0,import-from=${volid}` : `${storage}:${Math.ceil(size / GIB)}`,
    ]);
    const nics = Object.entries(metadata.net ?? {}).map(([name, { model, macaddr, network = '' }]) => [
        name,
        `${model}${keepsMacs && macaddr ? `=${macaddr}` : ''}${bridges[network] ? `,bridge=${bridges[network]}` : ''}`,
    ]);
    const isLive = start === 'live' && Object.values(metadata.disks ?? {}).some(({ volid }) => volid);
    return {
        ...metadata['create-args'],
        ...Object.fromEntries([...disks, ...nics]),
        ...(metadata['efi-options'] && { efidisk0: `${storage}:1,${metadata['efi-options']}` }),
        ...(pool && { pool }),
        ...(start !== 'no' && { [isLive ? 'live-restore' : 'start']: 1 }),
    };
}
