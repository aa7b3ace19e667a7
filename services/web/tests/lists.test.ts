// Tests of filter, order, tree and health.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { makeFilter, searchResources, sortResources } from '../core/filter';
import { findTrouble, totalUsage } from '../core/health';
import { completeRow, type Resource } from '../core/resource';
import { assignSlots } from '../core/guest/slots';
import { groupResources, type TreeView } from '../core/tree';

const GUESTS = [
    { id: 'qemu/100', vmid: 100, name: 'Web-10', node: 'n1', status: 'running', tags: 'prod;web', cpu: 0.1 },
    { id: 'lxc/101', vmid: 101, name: 'web-9', node: 'n10', status: 'stopped', tags: 'preprod', pool: 'a' },
    { id: 'qemu/200', vmid: 200, name: 'web', node: 'n1', status: 'running', qmpstatus: 'paused', cpu: 0.5 },
].map(completeRow);
const OTHERS = [
    { id: 'node/n1', node: 'n1', status: 'online', cpu: 0.5, maxcpu: 4 },
    { id: 'node/n2', node: 'n2', status: 'offline', maxcpu: 4 },
    { id: 'node/n10', node: 'n10', status: 'online', maxcpu: 4 },
    { id: 'storage/n1/s', storage: 's', node: 'n1', status: 'available', shared: 1, disk: 5, maxdisk: 10 },
    { id: 'storage/n2/s', storage: 's', node: 'n2', status: 'unknown', shared: 1 },
    { id: 'storage/n10/s', storage: 's', node: 'n10', status: 'available', shared: 1, disk: 5, maxdisk: 10 },
].map(completeRow);

const ids = (resources: Resource[]) => resources.map(({ vmid }) => vmid);
const filtered = (text: string) => ids(GUESTS.filter(makeFilter(text)));

test('a filter joins its words with "and", and a field matches whole values', () => {
    equal(['WEB 10', 'node:n1', 'tag:prod', 'type:ct pool:a'].map(filtered), [
        [100, 101],
        [100, 200],
        [100],
        [101],
    ]);
    equal(['status:run', 'status:paused', 'tag:', 'constructor:x'].map(filtered), [
        [100],
        [200],
        [100, 101, 200],
        [],
    ]);
});

test('names sort by their numbers, and an unknown order is that of the ids', () => {
    const sorted = (order: string) => ids(sortResources([...GUESTS].reverse(), order));
    equal(['name', '-cpu', 'nonsense'].map(sorted), [
        [200, 101, 100],
        [200, 100, 101],
        [100, 101, 200],
    ]);
});

test('numbers in names count by their value', () => {
    const names = ['a', 'a-1', 'a0', 'a2b9', 'A2b10', 'a007', 'a10', 'a4294967296', 'ab'];
    const rows = names.map((name, at) => completeRow({ id: `qemu/${200 - at}`, vmid: 200 - at, name }));
    equal(
        sortResources(rows.reverse(), 'name').map(({ name }) => name),
        names,
    );
});

test('a new row takes a free slot of its shape', () => {
    const old = assignSlots(new Map(), new Map(Object.entries({ a: 'on', b: 'off', c: 'on' })), true);
    const wanted = new Map(Object.entries({ c: 'on', d: 'off', e: 'on', f: 'on' }));
    const next = (reuses: boolean) =>
        [...assignSlots(old, wanted, reuses)].map(([key, { id }]) => `${key}${id}`);
    equal(next(true), ['e1', 'd2', 'c3', 'f4']);
    equal(next(false), ['c3', 'd4', 'e5', 'f6']);
});

test('the search puts an exact name first', () => {
    equal(ids(searchResources(GUESTS, 'web', 2)), [200, 100]);
});

test('the tree lists a guest below each of its tags, and keeps empty nodes', () => {
    const groups = (view: TreeView) =>
        groupResources([...OTHERS, ...GUESTS], view).map(({ name, members }) => `${name}=${ids(members)}`);
    equal(groups('tag'), ['preprod=101', 'prod=100', 'web=100', '=200']);
    equal(groups('node'), ['n1=100,200,0', 'n2=0', 'n10=101,0']);
});

test('the load counts a shared storage once, and a lost node is one finding', () => {
    const { cpu, storage } = totalUsage(OTHERS);
    equal(
        [cpu, storage],
        [
            { used: 2, total: 8 },
            { used: 5, total: 10 },
        ],
    );
    equal(
        findTrouble(OTHERS).map(({ resource, trouble }) => [resource.id, trouble]),
        [['node/n2', 'nodeDown']],
    );
});
