// Tests of the pure code behind forms and the page of a guest.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { changes, commandText, opposite, slipOf, switchValue, withoutSecrets } from '../core/form-request';
import { groupOf, newDisk, ownDisks, pendingValues, sizeBytes } from '../core/guest/guest-config';
import { differingParts, formatProperty, parseProperty } from '../core/property';
import { fieldOf, freeSlot, type Fields } from '../core/schema';

const card: Fields = {
    model: { type: 'string', defaultKey: true, keyAlias: 'macaddr', values: ['virtio', 'e1000'] },
    macaddr: { type: 'string' },
    bridge: { type: 'string', aliases: ['br'] },
};
const plain: Fields = {
    name: { type: 'string' },
    cores: { type: 'integer', default: 1 },
    key: { type: 'string', secret: true },
    net: { type: 'string', maxIndex: 1 },
};
const deleting: Fields = { ...plain, delete: { type: 'string' } };

test('a property string has a default key, aliases and unknown keys', () => {
    equal(parseProperty('virtio=AA:BB,br=vmbr0,new=a=b', card), {
        model: 'virtio',
        macaddr: 'AA:BB',
        bridge: 'vmbr0',
        new: 'a=b',
    });
    equal(parseProperty('bridge=x,,e1000', card), { bridge: 'x', model: 'e1000' });
    equal(parseProperty('', card), {});
});

test('a value cannot add parts to a property string', () => {
    equal(formatProperty({ bridge: 'a,b=1', macaddr: '', model: 'virtio' }, card), 'virtio,bridge=a;b=1');
    equal(formatProperty({ model: 'a=b' }, card), 'model=a=b');
});

test('a numbered parameter has slots', () => {
    equal(
        ['net', 'net1', 'name1', 'constructor'].map((name) => fieldOf(plain, name) !== undefined),
        [false, true, false, false],
    );
    equal([freeSlot(plain, 'net', ['net0']), freeSlot(plain, 'net', ['net0', 'net1'])], ['net1', undefined]);
});

test('an edit sends only what changed', () => {
    const before = { name: 'a', cores: '2', net0: 'x', state: 'on' };
    const after = { name: '', cores: '', net0: 'x', net1: 'y', state: 'off' };
    equal(changes(deleting, before, after), { net1: 'y', delete: 'name,cores' });
    equal(changes(plain, before, after), { name: '', cores: '1', net1: 'y' });
});

test('an undo restores and deletes, but cannot restore a secret', () => {
    equal(opposite(deleting, { name: 'a' }, { name: 'b', cores: '2' }), { name: 'a', delete: 'cores' });
    equal(opposite(deleting, {}, { key: 'new' }), undefined);
});

test('drafts and commands contain no secrets', () => {
    equal(withoutSecrets(plain, { name: 'a', key: 'b', 'my-password': 'c' }), { name: 'a' });
    equal(
        withoutSecrets(
            {},
            { url: 'https://ann:x@host/a', options: 'ip=a,passwd=b', data: 'KEY=1', comment: 'ann@host' },
        ),
        { comment: 'ann@host' },
    );
    const method = { command: 'vm set', summary: '', task: false, fields: plain };
    const text = commandText(method, { name: "it's $x", key: 'hidden', net0: '@file', digest: 'd' });
    equal(text.split(' \\\n  '), ['atoll vm set', `--name 'it'\\''s $x'`, '--key -', '--net0=@file']);
});

test('only volumes with data count as the disks of a guest', () => {
    const config = {
        scsi10: 'size=1T,file=local:1/b.raw',
        scsi2: 'local:1/a.raw,size=8G',
        scsihw: 'lsi',
        ide2: 'local:iso/a.iso,media=cdrom',
        mp0: '/srv/a:b,mp=/a',
    };
    equal(
        ownDisks(config).map((disk) => [disk.volume, sizeBytes(disk.size)]),
        [
            ['local:1/a.raw', 2 ** 33],
            ['local:1/b.raw', 2 ** 40],
        ],
    );
    equal(
        [newDisk('a', '8'), newDisk('a', '8', 'b:c'), newDisk('', '8')],
        ['a:8', 'a:0,import-from=b:c', ''],
    );
});

test('settings belong to tabs, and may be pending', () => {
    equal(
        [groupOf('qemu', 'nameserver'), groupOf('lxc', 'nameserver'), groupOf('lxc', 'mp3')],
        ['cloudinit', 'options', 'hardware'],
    );
    const rows = [
        { key: 'a', value: 1 },
        { key: 'b', value: 1, pending: 0 },
        { key: 'c', value: 'x', delete: 1 },
        { key: 'd', pending: 2 },
    ];
    equal(pendingValues(rows), { b: '1', c: 'x', d: '' });
});

test('a change of a property string shows only the parts that differ', () => {
    equal(differingParts('name=eth0,bridge=a', 'name=eth0,bridge=b,tag=5'), [
        '…,bridge=a',
        '…,bridge=b,tag=5',
    ]);
    equal(differingParts('a,b=1', 'c,d=1'), ['a,b=1', 'c,d=1']);
    equal(differingParts(undefined, 'a,b=1'), [undefined, 'a,b=1']);
});

test('only a certain slip keeps a form from sending', () => {
    const address = (text: string) => slipOf({ type: 'string', format: 'pve-ipv4-config' }, text) ?? '';
    equal(['10.0.0.5', 'fd00::5', '10.0.0.5/8', 'dhcp', ''].map(address), [
        'needsPrefix',
        'needsPrefix',
        '',
        '',
        '',
    ]);
    const vlan = (text: string) => slipOf({ type: 'integer', min: 1, max: 4094 }, text) ?? '';
    equal(['0', '1', '4094', '4095', '1.5', ''].map(vlan), [
        'needsAtLeast',
        '',
        '',
        'needsAtMost',
        'needsInteger',
        '',
    ]);
});

test('a switch sends a value only if the user changes it', () => {
    const sent = (isDefaultOn: boolean, clicked: string, stored = '') => {
        const ksm = { type: 'boolean', default: isDefaultOn } as const;
        return changes({ ...deleting, ksm }, { ksm: stored }, { ksm: switchValue(ksm, clicked, stored) });
    };
    equal([sent(false, '1'), sent(false, '0')], [{ ksm: '1' }, {}]);
    equal([sent(true, '0'), sent(true, '1')], [{ ksm: '0' }, {}]);
    equal([sent(false, '0', '1'), sent(false, '1', '1')], [{ ksm: '0' }, {}]);
});
