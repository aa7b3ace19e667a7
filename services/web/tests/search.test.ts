// Tests of the search, of the keys, and of the rules for choices, storages and notifications.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { distinctOptions, findDefault } from '../core/choice';
import { nameOfKey } from '../core/keys';
import { searchManual, sectionsOf } from '../core/manual-search';
import { eventsOf, withEvents } from '../core/matcher';
import { completeRow } from '../core/resource';
import { findEntries, findMistyped } from '../core/search';
import { healthOf } from '../core/storage-health';
import { typesIn } from '../core/storage-types';
import { foldRow } from '../core/tabs';
import storageTypes from '../gen/storage-types.json';

test('a word in the label ranks above a synonym', () => {
    const entries = [
        { label: 'Storage', terms: 'nfs zfs' },
        { label: 'New storage: NFS' },
        { label: 'Proxy', terms: 'http_proxy' },
    ];
    const find = (...words: string[]) => findEntries(entries, words).map(({ label }) => label);
    equal(find('nfs'), ['New storage: NFS', 'Storage']);
    equal(find('http_proxy'), ['Proxy']);
    equal(find('-'), []);
});

test('one typing error in a word is forgiven, but not two, and none in a short word', () => {
    const finds = (word: string) => findMistyped([{ label: 'All backups' }], [word]).length;
    equal(['backpu', 'bakcups', 'bckup', 'baackup', 'vackup', 'backupss'].map(finds), [1, 1, 1, 1, 1, 1]);
    equal(['bakcpu', 'vickup', 'bak'].map(finds), [0, 0, 0]);
});

test('a row folds unused tabs and those beyond ten, but never the current one', () => {
    const fold = (names: string, current: string) =>
        foldRow(
            names.split('').map((href) => ({ href, folded: href < 'a' })),
            current,
        ).map((tabs) => tabs.map(({ href }) => href).join(''));
    equal(fold('aBcD', 'D'), ['acD', 'B']);
    equal(fold('abcdefghij', 'a'), ['abcdefghij', '']);
    equal(fold('abcdefghijk', 'k'), ['abcdefghk', 'ij']);
});

test('the manual is searched by the beginnings of words, headings first', () => {
    const sections = sectionsOf({
        passages: ['Set a VLAN tag.', 'Nothing about a subvlan.'],
        pages: [
            [
                'guides/a.html',
                'A',
                [
                    ['', 'A', [0]],
                    ['other', 'Other', [1]],
                    ['vlans', 'VLANs', []],
                ],
            ],
            ['internals/b.html', 'VLAN', [['', 'VLAN', [0]]]],
        ],
    });
    equal(
        searchManual(sections, 'vlan').map(({ address }) => address),
        ['guides/a.html#vlans', 'guides/a.html'],
    );
    equal(searchManual(sections, '(*'), []);
    equal(searchManual(sections, 'how I set my VLAN').length, 1);
});

test('a key of another script counts by its position, and a Latin key by its letter', () => {
    const name = (key: string, code: string, shiftKey = false) => nameOfKey({ key, code, shiftKey });
    equal([name('ㅓ', 'KeyJ'), name('Process', 'KeyK', true), name('Process', 'Slash')], ['j', 'K', '/']);
    equal([name('h', 'KeyJ'), name('Escape', 'Escape')], ['h', 'Escape']);
});

test('of choices with the same words, the chosen one stays', () => {
    const options = [
        { value: '1', label: 'LZO' },
        { value: 'gzip', label: 'Gzip' },
        { value: 'lzo', label: 'LZO' },
    ];
    const values = (chosen: string) => distinctOptions(options, chosen).map(({ value }) => value);
    equal(
        [values(''), values('1')],
        [
            ['lzo', 'gzip'],
            ['1', 'gzip'],
        ],
    );
    equal(
        [findDefault(options, 'gzip')?.value, findDefault(options, 'Those of the node')],
        ['gzip', undefined],
    );
});

test('a storage type with a server is shared, unless it holds only backups or imports', () => {
    equal(typesIn('local').sort(), ['btrfs', 'dir', 'lvm', 'lvmthin', 'zfspool']);
    equal(typesIn('backup').sort(), ['esxi', 'pbs']);
    equal(typesIn('shared').length, storageTypes.length - 7);
});

test('a storage names the nodes on which it is full or unavailable, and shared space counts once', () => {
    const copy = (node: string, disk: number, more = {}) =>
        completeRow({ id: `storage/${node}/s`, node, disk, maxdisk: 100, status: 'available', ...more });
    equal(healthOf([copy('a', 1), copy('b', 99)]), { used: 100, total: 200, state: 'full', nodes: ['b'] });
    const shared = [
        copy('a', 0, { status: 'unknown' }),
        copy('b', 5, { shared: 1 }),
        copy('c', 5, { shared: 1 }),
    ];
    equal(healthOf(shared), { used: 5, total: 100, state: 'unavailable', nodes: ['a'] });
    equal(healthOf([]).state, 'unknown');
});

test('ticking events keeps the other conditions of a rule', () => {
    const rules = 'regex:type=^v\nexact:type=vzdump,fencing';
    equal(eventsOf(rules), ['vzdump', 'fencing']);
    equal(withEvents(rules, ['health']), 'regex:type=^v\nexact:type=health');
    equal([withEvents(rules, []), withEvents('', ['health'])], ['regex:type=^v', 'exact:type=health']);
});
