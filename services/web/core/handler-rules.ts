// The checks that handlers make beyond the contract, for methods whose permission has `code`. No other file of the
// page names a privilege for a control. A rule may read facts that are no parameters, such as the zone of a vnet.
import { isCd, isCloudInit } from './guest/guest-config';
import type { Params } from './request';
import { SOME, type Rule } from './rights';
import { isOn, splitList, toText, type Values } from './schema';

const on = (path: string, ...any: string[]): Rule => ({ path, any });
const onGuest = (...any: string[]) => on('/vms/{vmid}', ...any);
const onStorage = (...any: string[]) => on('/storage/{storage}', ...any);
const when = (names: string, rule: Rule): Rule => ({ when: names.split(' '), and: [rule] });
const all = (...rules: (Rule | false)[]): Rule => ({ and: rules.filter((rule) => rule !== false) });

const ADMINISTRATOR = on('/', 'Sys.Modify');
const SPACE = onStorage('Datastore.AllocateSpace');
const DOWNLOAD = on(`/storage/${SOME}`, 'Datastore.AllocateTemplate');
const OF_THE_NODE = when(
    'args hookscript affinity hugepages keephugepages ivshmem dev parallel lock skiplock',
    ADMINISTRATOR,
);
const BACKUP = all(
    onGuest('VM.Backup'),
    when('storage', SPACE),
    when('prune-backups', onStorage('Datastore.Allocate')),
    when('dumpdir tmpdir script bwlimit ionice performance', ADMINISTRATOR),
);
const PRUNE = { or: [when('vmid', onGuest('VM.Backup')), onStorage('Datastore.Allocate')] };
const OWNERS: Values = { vms: 'VM.Allocate', pool: 'Pool.Allocate', storage: 'Datastore.Allocate' };

/** The fact `before` has the present settings. Only the parts that a value adds to them count. */
function reachesNode([name, value]: [string, unknown], params: Params): boolean {
    const before = (params.before as Values | undefined)?.[name]?.split(',') ?? [];
    const added = toText(value)
        .split(',')
        .filter((part) => part && part !== SOME && !before.includes(part));
    if (name === 'unprivileged') return added.includes('0');
    if (name === 'features') return added.some((part) => !/^nesting=|=0$/.test(part));
    return (
        /^(hostpci|usb|serial)\d/.test(name) &&
        added.some((part) => /^(host=)?([\da-f]+[:-]|\/dev\/)/i.test(part))
    );
}

function settings(params: Params): Rule {
    return all(
        OF_THE_NODE,
        Object.entries(params).some((pair) => reachesNode(pair, params)) && ADMINISTRATOR,
    );
}

/** The facts `storage` and `network` name the storage of a new disk, and the path of a new bridge. */
function configChange(params: Params): Rule {
    const drives = Object.keys(params).filter((name) => /^(ide|sata|scsi)\d/.test(name));
    const kindOf = (value: string) =>
        onGuest(isCd(value) || isCloudInit(value) ? 'VM.Config.CDROM' : 'VM.Config.Disk');
    return all(
        settings(params),
        ...drives.map((name) => kindOf(toText(params[name]))),
        when('storage', SPACE),
        when('network', on('{network}', 'SDN.Use')),
    );
}

/** The facts `download` and `pull` say that the node must fetch the image first. */
function creation(params: Params): Rule {
    return all(
        SPACE,
        settings(params),

        isOn(params['ha-managed']) && on('/', 'Sys.Console'),
        when('download pull', DOWNLOAD),
        when('pull', on('/nodes/{node}', 'Sys.AccessNetwork')),
    );
}

/** An owner may share an object, with roles whose privileges (the fact `privs`) the owner has. */
function sharing({ path, privs }: Params): Rule {
    const isOpen = !path || path === SOME;
    const kinds = Object.keys(OWNERS).filter((kind) => isOpen || toText(path).startsWith(`/${kind}/`));
    const asOwner = (kind: string): Rule => ({
        path: isOpen ? `/${kind}/${SOME}` : '{path}',
        all: [OWNERS[kind], ...splitList(toText(privs))],
    });
    return { or: [on(isOpen ? `/${SOME}` : '{path}', 'Permissions.Modify'), ...kinds.map(asOwner)] };
}

/** The name of a volume tells its storage, and the guest of a backup or a disk. */
function volumeAccess({ volume, storage }: Params): Rule {
    const path = `/storage/${toText(storage) || toText(volume).split(':')[0] || SOME}`;
    const [, isBackup, vmid] =
        /(?:(backup\/)\D+|(?:vm|base|subvol|basevol)-)(\d+)/.exec(toText(volume)) ?? [];
    // The rights on a backup follow the identity of its guest, and the list has only those that the user owns.
    const owner = isBackup ? on(`/vms/${SOME}`, 'VM.Backup') : on(`/vms/${vmid}`, 'VM.Config.Disk');
    const asOwner = all(on(path, 'Datastore.AllocateSpace'), owner);
    return { or: [on(path, 'Datastore.Allocate'), ...(vmid ? [asOwner] : [])] };
}

/** The owner of a guest deletes its disks only through the guest. */
function volumeRemoval({ volume }: Params): Rule {
    const name = toText(volume);
    return all(name !== '' && name !== SOME && !name.includes('backup/') && onStorage('Datastore.Allocate'));
}

const DESTROY = 'Data.Destroy';
/** The days for which the bin keeps an entry, unless the cluster sets them. */
export const USUAL_BIN_DAYS = 3;

/** The facts are the fields of the entry. */
function onItsStorages({ type, volume }: Params, privilege: string): Rule {
    const volumes = type === 'store' ? [] : splitList(toText(volume));
    const paths = volumes.map((volid) => `/storage/${volid.split(':')[0]}`);
    return all(...(paths.length > 0 ? paths : ['/storage']).map((path) => on(path, privilege)));
}

function onEntry(params: Params, ofGuest: string, ofStorages: string): Rule {
    const owners = [Number(params.vmid) > 0 && '/vms/{vmid}', Boolean(params.pool) && '/pool/{pool}'];
    return {
        or: [onItsStorages(params, ofStorages), ...owners.flatMap((path) => (path ? on(path, ofGuest) : []))],
    };
}

/** Whoever has replaced a guest sees its entry, but only an owner can make a second guest of it. The entry has the fact `owned`. */
function binRestore(params: Params): Rule {
    if (!isOn(params.replace)) return isOn(params.owned) ? {} : onItsStorages(params, 'Datastore.Allocate');
    if (!params.replaced) return {};
    return params.snapshot
        ? onGuest('VM.Snapshot', 'VM.Snapshot.Rollback')
        : onGuest('VM.Allocate', 'VM.Backup');
}

function shortensBin({ bin, delete: deleted, before }: Params): boolean {
    const daysOf = (value: unknown) => Number(toText(value) || USUAL_BIN_DAYS);
    const isChanged = toText(bin) !== '' || splitList(toText(deleted)).includes('bin');
    return isChanged && before !== undefined && daysOf(bin) < daysOf((before as Values).bin);
}

/** These parameters need the privilege in every method that has them. */
function destruction(method: string, params: Params): Rule {
    const paths = { storage: '/storage/{storage}', store: '/datastore/{store}', vmid: '/vms/{vmid}' };
    const [, path = '/'] = Object.entries(paths).find(([name]) => toText(params[name])) ?? [];
    return all(
        isOn(params['for-good']) && on(path, DESTROY),
        isOn(params['in-place']) && onGuest(DESTROY),
        method === 'PUT /cluster/options' && shortensBin(params) && on('/', DESTROY),
        method === 'PUT /storage/{storage}' && isOn(params.saferemove) && onStorage(DESTROY),
        // The bin keeps nothing of a store with the fact `bucket`.
        /backup-stores\/.*\/(snapshots|prune)$/.test(method) &&
            Boolean(params.bucket) &&
            on(paths.store, DESTROY),
    );
}

const replication = ({ id, vmid }: Params) =>
    on(`/vms/${parseInt(toText(id)) || toText(vmid) || SOME}`, 'VM.Replicate');
const poolLimits = ({ poolid }: Params) =>
    when(
        'max-guests max-cores max-memory max-disk ports',
        on(`/pool/${toText(poolid)}`.replace(/\/[^/]*$/, ''), 'Pool.Allocate'),
    );
const sdnList = (kind: string) => on(`/sdn/${kind}/${SOME}`, 'SDN.Audit', 'SDN.Allocate');

/** A pattern matches whole methods. N stands for /nodes/{node}, G for a guest below it, and V for a vnet. */
// prettier-ignore
export const HANDLER_RULES: [pattern: string, rule: Rule | ((params: Params) => Rule)][] = [
    ['(PUT|POST) G/config', configChange],
    ['(PUT|POST) N/qemu/{vmid}/config', when('startup', ADMINISTRATOR)],
    ['POST N/(launch/)?(qemu|lxc)', creation],
    ['POST G/(clone|move_disk|move_volume)', SPACE],
    ['POST G/remote_migrate', ({ delete: deletes }) => all(isOn(deletes) && onGuest('VM.Allocate'))],
    ['POST N/qemu/{vmid}/status/suspend', when('todisk', onGuest('VM.Config.Disk'))],
    ['POST (N/(start|stop|suspend)all|/cluster/bulk-action/guest/(start|shutdown|suspend))', onGuest('VM.PowerMgmt')],
    ['POST (N/(migrateall|drain)|/cluster/bulk-action/guest/migrate|/cluster/sites/move)', onGuest('VM.Migrate')],
    ['GET N/images/check', DOWNLOAD],
    ['POST N/vzdump', BACKUP],
    ['(POST|PUT) /cluster/(backup|jobs/restore-test)(/{id})?', when('storage', onStorage('Datastore.Allocate'))],
    ['(PUT|DELETE) N/storage/{storage}/content/{volume}', volumeAccess],
    ['DELETE N/storage/{storage}/content/{volume}', volumeRemoval],
    ['GET N/(storage/{storage}/file-restore/.*|vzdump/extractconfig)', volumeAccess],
    ['DELETE N/storage/{storage}/prunebackups', PRUNE],
    ['((POST|PUT|DELETE) /cluster/replication(/{id})?|POST N/replication/{id}/schedule_now)', replication],
    ['DELETE N/tasks/{upid}', { or: [{ self: 'user' }, on('/nodes/{node}', 'Sys.Modify')] }],
    ['PUT /access/acl', sharing],
    ['PUT /pools', poolLimits],
    ['DELETE /cluster/bin', (entry) => onEntry(entry, DESTROY, DESTROY)],
    ['POST /cluster/bin/{entry}/restore', binRestore],
    ['POST /cluster/undo', when('user', on('/', 'Sys.Syslog'))],
    ['(PUT|DELETE) /access/users/{userid}', ({ userid }) => all(userid === 'root@pam' && { self: 'userid' })],
    ['(POST|PUT|DELETE) V(/subnets.*|/firewall/.*)?', on('/sdn/zones/{zone}/{vnet}', 'SDN.Allocate')],
    ['GET V', on('/sdn/zones/{zone}/{vnet}', 'SDN.Audit', 'SDN.Allocate')],
    // These handlers filter a list. The rule tells whether the list is worth a tab.
    ['GET /access/acl', on(`/${SOME}`, 'Permissions.Modify')],
    ['GET /cluster/changes', on('/nodes/{node}', 'Sys.Audit')],
    ['GET /cluster/backup-info/guests', { or: [onStorage('Datastore.Allocate'), onGuest('VM.Backup')] }],
    ['GET /cluster/sdn/fabrics/all', sdnList('fabrics')],
    ...['zones', 'controllers', 'ipams', 'dns', 'prefix-lists', 'route-maps']
        .map((kind): [string, Rule] => [`GET /cluster/sdn/${kind}`, sdnList(kind)]),
];

const SHORT: Values = {
    N: '/nodes/{node}',
    G: '/nodes/{node}/(qemu|lxc)/{vmid}',
    V: '/cluster/sdn/vnets/{vnet}',
};

export function expandPattern(pattern: string): RegExp {
    return new RegExp(
        `^${pattern.replace(/\b[NGV]\b/g, (letter) => SHORT[letter]).replace(/[{}]/g, '\\$&')}$`,
    );
}

const compiled = HANDLER_RULES.map(([pattern, rule]) => [expandPattern(pattern), rule] as const);
/** The menu of a selection asks for each of its guests. */
const byMethod = new Map<string, typeof compiled>();

export function handlerRuleOf(method: string, params: Params): Rule {
    if (!byMethod.has(method))
        byMethod.set(
            method,
            compiled.filter(([pattern]) => pattern.test(method)),
        );
    const rules = byMethod.get(method)!.map(([, rule]) => (typeof rule === 'function' ? rule(params) : rule));
    return all(...rules, destruction(method, params));
}
