// Tests of core/store.ts.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { effect } from '@preact/signals';
import { Store } from '../core/store';

const WEB = { id: 'qemu/100', type: 'qemu', vmid: 100, name: 'web', status: 'running', lock: 'backup' };
const DB = { id: 'lxc/101', type: 'lxc', vmid: 101, status: 'stopped' };

function loadedStore(): Store {
    const store = new Store();
    store.load([WEB, DB]);
    return store;
}

test('a full answer removes missing resources and missing keys', () => {
    const store = loadedStore();
    equal(store.get(DB.id)?.name, 'CT 101');
    store.load([{ ...WEB, lock: null }]);
    equal([store.ids.value, store.get(WEB.id)?.lock], [[WEB.id], undefined]);
});

test('an event changes only its keys, and null removes one', () => {
    const store = loadedStore();
    equal(
        store.apply([
            { id: WEB.id, cpu: 0.5, lock: null },
            { id: DB.id, gone: 1 },
        ]),
        true,
    );
    const web = store.get(WEB.id)!;
    equal([web.name, web.cpu, 'lock' in web, store.ids.value], ['web', 0.5, false, [WEB.id]]);
});

test('an event adds a whole row, but reports a change of an unknown one', () => {
    const store = new Store();
    equal([store.apply([{ id: WEB.id, cpu: 1 }]), store.ids.value], [false, []]);
    equal([store.apply([WEB]), store.ids.value], [true, [WEB.id]]);
});

test('a figure wakes only the readers of its resource', () => {
    const store = loadedStore();
    const woken: string[] = [];
    for (const id of [WEB.id, DB.id]) effect(() => void woken.push(store.get(id)!.id));
    const labels = store.labels.value;
    woken.length = 0;
    store.apply([
        { id: WEB.id, mem: 5 },
        { id: DB.id, status: 'stopped' },
    ]);
    equal([woken, store.labels.value], [[WEB.id], labels]);
    store.apply([{ id: DB.id, status: 'running' }]);
    equal(store.labels.value, labels + 1);
});

test('an event may change one resource several times', () => {
    const store = loadedStore();
    store.apply([
        { id: WEB.id, status: 'stopped' },
        { id: WEB.id, mem: 5 },
        { id: DB.id, gone: 1 },
        { ...DB, name: 'new' },
    ]);
    equal([store.peek(WEB.id)?.status, store.peek(WEB.id)?.mem], ['stopped', 5]);
    equal(store.peek(DB.id)?.name, 'new');
});
