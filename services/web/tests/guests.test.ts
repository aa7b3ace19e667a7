import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { makeFilter } from '../core/filter';
import { isUnpluggable } from '../core/guest/guest-config';
import { furtherDisks, furtherInterfaces } from '../core/guest/launch';
import { completeRow, reportsMemory } from '../core/resource';
import { Store } from '../core/store';
import { markOverruled, outcomeOf, type Task } from '../core/task';

test('a display name hides the name, also after a change of it, and a filter finds both', () => {
    const store = new Store();
    const id = 'qemu/100';
    store.load([{ id, type: 'qemu', vmid: 100, name: 'web', 'display-name': '웹' }]);
    store.apply([{ id, name: 'shop' }]);
    equal(
        ['웹', 'shop', 'web'].map((word) => makeFilter(word)(store.peek(id)!)),
        [true, true, false],
    );
    store.apply([{ id, 'display-name': null }]);
    equal(store.peek(id)?.name, 'shop');
});

test('a running guest loses only the devices that its hotplug setting names', () => {
    const names = ['scsi0', 'virtio1', 'sata0', 'net0', 'usb0', 'hostpci0', 'mp0'];
    const config = Object.fromEntries(names.map((name) => [name, 'set']));
    const find = (type: string, more = {}) =>
        [...names, 'scsi1'].filter((name) => isUnpluggable(type, { ...config, ...more }, name));
    equal(find('qemu'), ['scsi0', 'virtio1', 'net0', 'usb0']);
    equal(find('qemu', { hotplug: 'cpu,network' }), ['net0']);
    equal(find('qemu', { hotplug: '0' }), []);
    equal(find('lxc'), ['net0']);
});

test('only a stop during a shutdown overrules it', () => {
    const task = (type: string, id: string, starttime: number, status: string): Task => ({
        upid: '',
        node: 'n',
        user: 'u',
        type,
        id,
        starttime,
        endtime: starttime + 10,
        status,
    });
    const outcome = (stop: Task) =>
        outcomeOf(markOverruled([task('qmshutdown', '100', 50, 'failed'), stop])[0].status);
    const stops = [
        task('qmstop', '100', 60, 'OK'),
        task('qmstop', '100', 70, 'OK'),
        task('qmstop', '100', 40, 'OK'),
        task('qmstop', '101', 60, 'OK'),
    ];
    equal(stops.map(outcome), ['overruled', 'failed', 'failed', 'failed']);
});

test('the memory of the process is not the use of the VM', () => {
    const reports = (mem: number) =>
        reportsMemory(completeRow({ id: 'qemu/100', mem, memhost: 90, maxmem: 128 }));
    equal([40, 90].map(reports), [true, false]);
});

test('further devices follow the preset', () => {
    const preset = { drive: 'sata0', sata0: 'lvm:32,discard=on', net0: 'e1000e,bridge=vmbr0' };
    const disks = [
        { storage: 'lvm', size: '1' },
        { storage: 'nfs', size: '2' },
    ];
    equal(
        furtherDisks(preset, disks, (storage) => storage === 'nfs'),
        { sata1: 'lvm:1,discard=on', sata2: 'nfs:2,format=qcow2,discard=on' },
    );
    equal(furtherInterfaces(preset, [{ bridge: 'b' }]), { net1: 'e1000e,bridge=b' });
    equal(furtherInterfaces({ drive: 'rootfs' }, [{ bridge: 'b', address: 'fd00::2/64' }]), {
        net1: 'name=eth1,bridge=b,ip6=fd00::2/64',
    });
});
