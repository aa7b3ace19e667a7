// Tests of the permissions that controls take from the contract.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { expandPattern, HANDLER_RULES } from '../core/handler-rules';
import { contractRules, findLack } from '../core/permission';
import type { Params } from '../core/request';
import { EVERY, type Permissions, type Rule } from '../core/rights';

const held = (...names: string[]) => Object.fromEntries(names.map((name) => [name, 1]));
const OWNER = held(
    'VM.Allocate',
    'VM.Audit',
    'VM.Clone',
    'VM.Config.Options',
    'VM.Config.CDROM',
    'VM.Backup',
);
const TENANT: Permissions = {
    '/pool/shop': OWNER,
    '/vms/100': OWNER,
    '/storage/fast': held('Datastore.AllocateSpace'),
    '/sdn/zones/lab/web': held('SDN.Audit'),
};
const VM = '/nodes/{node}/qemu/{vmid}';

/** Returns what the tenant lacks, or '' if the call is allowed. */
function lack(method: string, params: Params = {}, permissions = TENANT): string {
    equal(contractRules.has(method), true);
    const found = findLack(method, params, { user: 'ann@pve', permissions });
    return found ? `${found.privileges.join('|')} ${found.path}` : '';
}

test('a rule fills its path from the parameters', () => {
    equal(
        [100, 101].map((vmid) => lack(`POST ${VM}/template`, { vmid })),
        ['', 'VM.Allocate /vms/101'],
    );
    equal(lack('POST /cluster/config', {}, { '/': held('Sys.Modify') }), 'Permissions.Modify /');
});

test('a rule with "when" applies only to its parameters, also numbered and deleted ones', () => {
    const changes: Params[] = [{ tags: 'a' }, { net3: 'virtio' }, { delete: 'tags,cores' }, { cores: '' }];
    equal(
        changes.map((params) => lack(`PUT ${VM}/config`, { vmid: 100, ...params })),
        ['', 'VM.Config.Network /vms/100', 'VM.Config.CPU /vms/100', ''],
    );
});

test('a clone needs the pool once its id is chosen', () => {
    const clones: Params[] = [
        {},
        { newid: 101 },
        { newid: 101, pool: 'shop' },
        { newid: 101, pool: 'other' },
    ];
    equal(
        clones.map((params) => lack(`POST ${VM}/clone`, { vmid: 100, ...params })),
        ['', 'VM.Allocate /vms/101', '', 'VM.Allocate /pool/other'],
    );
});

test('for a missing parameter, some value is enough', () => {
    const method = 'POST /nodes/{node}/storage/{storage}/content';
    equal([lack(method), lack(method, { storage: EVERY })], ['', 'Datastore.AllocateSpace /storage']);
    equal([lack('GET /cluster/sdn/zones'), lack('GET /cluster/sdn/vnets/{vnet}')], ['', '']);
    equal(lack('GET /cluster/sdn/controllers'), 'SDN.Audit|SDN.Allocate /sdn/controllers');
    equal(lack('POST /nodes/{node}/vzdump', {}, { '/pool/empty': OWNER }), '');
});

test('an auditor of the cluster is none of the sites', () => {
    const roles = [held('Sys.Audit'), held('Sys.Audit', 'Permissions.Modify')];
    equal(
        roles.map((role) => lack('GET /sites/{site}', {}, { '/': role })),
        ['Sys.Audit /sites', ''],
    );
});

test('users manage their own tokens, and no others', () => {
    const method = 'POST /access/users/{userid}/token/{tokenid}';
    equal(
        ['ann@pve', 'bob@pve'].map((userid) => lack(method, { userid })),
        ['', 'User.Modify /access/groups'],
    );
});

test('the rules of handlers add to the contract', () => {
    const change = (params: Params) => lack('PUT /nodes/{node}/lxc/{vmid}/config', { vmid: 100, ...params });
    equal(change({ features: 'nesting=1,keyctl=1' }), 'Sys.Modify /');
    equal([change({ unprivileged: '0' }), change({ unprivileged: '1' })], ['Sys.Modify /', '']);
    equal(change({ features: 'nesting=1,keyctl=1', before: { features: 'keyctl=1' } }), '');
    equal(
        ['none,media=cdrom', 'fast:8'].map((ide2) => lack(`PUT ${VM}/config`, { vmid: 100, ide2 })),
        ['', 'VM.Config.Disk /vms/100'],
    );
    equal(
        ['VM.Audit', 'VM.Audit,Sys.Modify'].map((privs) =>
            lack('PUT /access/acl', { path: '/vms/100', privs }),
        ),
        ['', 'Sys.Modify /vms/100'],
    );
    equal(lack('POST /nodes/{node}/launch/qemu', { download: 1 }), 'Datastore.AllocateTemplate /storage');
});

test('the owner of a guest deletes its backups on a storage, but not its disks', () => {
    const owner = { ...TENANT, '/vms/100': { ...OWNER, ...held('VM.Config.Disk') } };
    equal(
        ['fast:backup/vzdump-qemu-100-2026_01_01-00_00_00.vma', 'fast:100/vm-100-disk-0.qcow2'].map(
            (volume) =>
                lack(
                    'DELETE /nodes/{node}/storage/{storage}/content/{volume}',
                    { storage: 'fast', volume },
                    owner,
                ),
        ),
        ['', 'Datastore.Allocate /storage/fast'],
    );
});

test('destroying for good needs a privilege of its own, on the path of the deletion', () => {
    const admin = { '/': held('Sys.Modify', 'Datastore.Allocate') };
    const deletion = (params: Params) => lack(`DELETE ${VM}`, { vmid: 100, ...params });
    equal([deletion({ 'for-good': '0' }), deletion({ 'for-good': '1' })], ['', 'Data.Destroy /vms/100']);
    equal(
        lack('DELETE /nodes/{node}/storage/{storage}/prunebackups', {
            storage: 'fast',
            vmid: 100,
            'for-good': 1,
        }),
        'Data.Destroy /storage/fast',
    );
    const changes: Params[] = [{ bin: '9' }, { bin: '2' }, { delete: 'bin' }, { keyboard: 'de' }];
    equal(
        changes.map((params) => lack('PUT /cluster/options', { ...params, before: { bin: '7' } }, admin)),
        ['', 'Data.Destroy /', 'Data.Destroy /', ''],
    );
});

test('an entry leaves the bin with the privilege on its guest, its pool or all its storages', () => {
    const entry = {
        type: 'qemu',
        vmid: 100,
        pool: 'shop',
        volume: ['fast:vm-100-disk-0', 'slow:vm-100-disk-1'],
    };
    const allowed = (...paths: string[]) =>
        !lack(
            'DELETE /cluster/bin',
            entry,
            Object.fromEntries(paths.map((path) => [path, held('Data.Destroy')])),
        );
    equal(
        [allowed('/vms/100'), allowed('/pool/shop'), allowed('/storage/fast', '/storage/slow')],
        [true, true, true],
    );
    equal([allowed(), allowed('/vms/101'), allowed('/storage/fast')], [false, false, false]);
});

test('each rule of a handler belongs to methods whose permission has "code"', () => {
    const hasCode = (rule: Rule): boolean =>
        rule.code ?? [...(rule.or ?? []), ...(rule.and ?? [])].some(hasCode);
    for (const [pattern] of HANDLER_RULES) {
        const found = [...contractRules].filter(([method]) => expandPattern(pattern).test(method));
        equal([pattern, found.length > 0, found.filter(([, rule]) => !hasCode(rule))], [pattern, true, []]);
    }
});
