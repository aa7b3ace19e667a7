// Tests of the time line, the boot order, backups, tabs and risks.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { parseGuestFile, wrapperAmong } from '../core/backup';
import { bootOrder, moveItem } from '../core/guest/boot-order';
import { cardOf, formatOfDisk, withMedium } from '../core/guest/guest-config';
import { totalUsage } from '../core/health';
import { completeRow } from '../core/resource';
import { findRisks, isWarnedOf, type ClusterFacts } from '../core/risks';
import { firstRow } from '../core/tabs';
import { layOutTimeline } from '../core/timeline';

test('a rollback makes a branch, and a backup stands beside the tree', () => {
    const rows = layOutTimeline([
        { id: 'a', time: 1, inTree: true },
        { id: 'b', time: 2, parent: 'a', inTree: true },
        { id: 'backup', time: 3, inTree: false },
        { id: 'now', time: 9, parent: 'a', inTree: true },
    ]);
    equal(
        rows.map(({ id, own, ending, passing, continues }) => [id, own, ending, passing, continues]),
        [
            ['now', 0, [], [], true],
            ['backup', undefined, [], [0], false],
            ['b', 1, [], [0], true],
            ['a', 0, [0, 1], [], false],
        ],
    );
});

test('a child stays above its parent when the clock was set back', () => {
    const rows = [
        { id: 'parent', time: 5, inTree: true },
        { id: 'child', time: 2, parent: 'parent', inTree: true },
    ];
    equal(layOutTimeline(rows)[0].id, 'child');
});

test('the boot order has an effective value', () => {
    const config = {
        net0: 'virtio',
        ide2: 'none,media=cdrom',
        ide0: 'a:1/vm-1-cloudinit.raw,media=cdrom',
        scsi1: 'a:b',
    };
    equal(bootOrder(config), ['scsi1', 'ide2', 'net0']);
    equal(bootOrder({ ...config, boot: 'nc' }), ['net0', 'scsi1']);
    equal(bootOrder({ ...config, boot: 'order=ide2;gone0;scsi1' }), ['ide2', 'scsi1']);
    equal(
        [moveItem([1, 2, 3], 3, 0), moveItem([1, 2], 1, -1)],
        [
            [3, 1, 2],
            [1, 2],
        ],
    );
});

test('a drive has a kind, a format and a medium', () => {
    const values = ['a:1/d.qcow2,size=1G', 'a:iso/cloudinit.iso,media=cdrom'];
    equal(
        values.map((value) => cardOf('ide0', value)),
        ['disks', 'drives'],
    );
    equal([values[0], 'a:d,format=vmdk', 'a:1/d.raw'].map(formatOfDisk), ['qcow2', 'vmdk', 'raw']);
    equal(withMedium('a:iso/x.iso,media=cdrom,size=1M,serial=s', ''), 'none,media=cdrom,serial=s');
});

test('a backup tells its settings, and where its files begin', () => {
    equal(parseGuestFile('#a: note\nname: web\n\n[old]\nname: was\n'), { name: 'web' });
    const enters = (above: string[], ...names: string[]) =>
        wrapperAmong(
            above,
            names.map((text) => ({ text, leaf: Number(text.endsWith('.blob')) })),
        )?.text;
    equal(enters([], 'pct.conf.blob', 'root.mpxar.didx'), 'root.mpxar.didx');
    equal(enters(['drive-scsi0', 'part'], '2'), '2');
    equal(
        [enters([], 'etc'), enters(['drive-scsi0', 'part'], '1', '2'), enters(['root.pxar.didx'], 'etc')],
        [undefined, undefined, undefined],
    );
});

test('a grouped tab stays in the first row if its group is missing', () => {
    const tabs = [{ name: 'a' }, { name: 'b', under: 'a' }, { name: 'c', under: 'hidden' }];
    equal(
        firstRow(tabs, ({ name }) => name).map(({ name }) => name),
        ['a', 'c'],
    );
});

const STORAGE = { node: 'n1', status: 'available', disk: 1, maxdisk: 10 };
const RESOURCES = [
    { id: 'node/n1', node: 'n1', status: 'online' },
    { id: 'qemu/100', vmid: 100, name: 'web', hastate: 'started' },
    { id: 'qemu/101', vmid: 101, name: 'base', template: 1 },
    { id: 'storage/n1/local', ...STORAGE, content: 'images,iso' },
    { id: 'storage/n1/store', ...STORAGE, content: 'backup', disk: 2 },
].map(completeRow);

function risks(facts: Partial<ClusterFacts>, resources = RESOURCES): string[] {
    const all = findRisks(resources, { status: [], ha: [], runs: [], uncovered: [], ...facts });
    return all.map(({ kind, cure }) => `${kind} ${cure}`);
}

test('two nodes with HA need a witness', () => {
    const cluster = { type: 'cluster', nodes: 2, quorate: 1 };
    equal(risks({ status: [cluster] }), ['noWitness /nodes?action=witness']);
    equal(risks({ status: [{ ...cluster, witness: 'w', 'witness-votes': 1 }] }), []);
    equal(risks({ status: [{ ...cluster, nodes: 3 }] }), []);
    equal(risks({ status: [cluster] }, RESOURCES.slice(0, 1)), []);
});

test('full memory is one risk, also when its node warns of it', () => {
    const facts = { status: [], ha: [], runs: [], uncovered: [] };
    const at = (mem: number) =>
        findRisks([completeRow({ id: 'node/n1', node: 'n1', status: 'online', mem, maxmem: 100 })], facts);
    const warning = { id: 'memory/n1', kind: 'memory', severity: 'warning', text: '', remedy: '' };
    equal(at(89), []);
    equal(
        at(90).map((risk) => [risk.kind, isWarnedOf(risk, []), isWarnedOf(risk, [warning])]),
        [['memoryFull', false, true]],
    );
});

test('an inactive storage is one risk, also when its node warns of it', () => {
    const storage = completeRow({
        id: 'storage/n1/nas',
        type: 'storage',
        node: 'n1',
        storage: 'nas',
        status: 'unknown',
    });
    const node = completeRow({ id: 'node/n1', type: 'node', node: 'n1', status: 'online' });
    const warning = {
        id: 'storage/n1/nas@inactive',
        kind: 'storage',
        severity: 'error',
        text: '',
        remedy: '',
    };
    equal(
        findRisks([node, storage], { status: [], ha: [], runs: [], uncovered: [] }).map((risk) => [
            risk.kind,
            isWarnedOf(risk, []),
            isWarnedOf(risk, [warning]),
        ]),
        [['storageDown', false, true]],
    );
});

test('failed jobs come before guests without a job, and a template needs none', () => {
    const uncovered = [{ vmid: 100 }, { vmid: 101 }];
    const runs = [
        { id: 'a', result: 'ok' },
        { id: 'b', result: 'failed', upid: 'U' },
    ];
    equal(risks({ uncovered, runs, status: [{ backup: 'b failed, replication 100-0 failed' }] }), [
        'backupFailed /task/U',
        'replicationFailed /replication?action=log&for=100-0',
        'uncovered /backup-jobs/jobs?add=1',
    ]);
    equal(risks({ uncovered, jobs: [{ id: 'first' }] }), ['uncovered /backup-jobs/jobs?add=1&for=100']);
    const fleets = [{ fleet: 'lab' }, { fleet: 'own', mode: 'personal' as const }];
    const isNamed = (owner: string) =>
        risks(
            { uncovered, fleets },
            RESOURCES.map((one) => ({ ...one, owner })),
        ).length;
    equal(['fleet/web', 'desktop/lab', 'desktop/own', 'desktop/unknown'].map(isNamed), [0, 0, 1, 1]);
    equal(risks({ uncovered }, RESOURCES.slice(0, 4)), ['noBackupStorage /storage?add=1&for=backup']);
});

test('a failed job is not called by the name that the API chose', () => {
    const id = 'backup-16d99e49fc6534dd';
    const facts = { status: [], ha: [], uncovered: [], runs: [{ id, result: 'failed' }] };
    const nameWith = (job: object) => findRisks([], { ...facts, jobs: [{ id, ...job }] })[0].values.id;
    equal(nameWith({ comment: 'Nightly' }), 'Nightly');
    equal(nameWith({ storage: 'local', schedule: '21:00' }), '(local, 21:00)');
});

test('the space for guests leaves out that for backups, and one file system counts once', () => {
    const twin = completeRow({ id: 'storage/n1/twin', ...STORAGE, content: 'rootdir' });
    const { storage, backups } = totalUsage([...RESOURCES, twin]);
    equal(
        [storage, backups],
        [
            { used: 1, total: 10 },
            { used: 2, total: 10 },
        ],
    );
});
