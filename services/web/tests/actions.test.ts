// Progress, consoles, tags, the consent text, upload names, and the search by address and phrase.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { decodeConsent } from '../core/consent';
import { cdDrives, mediumOf, withMedium } from '../core/console';
import { idsBetween, searchResources } from '../core/filter';
import { progressOfLine, resultsOfBulkLog } from '../core/progress';
import { completeRow, stateOf } from '../core/resource';
import { beginsWords, splitPhrase } from '../core/search';
import { parseTagStyle } from '../core/tag-style';
import { storedName } from '../core/upload-name';

test('a line with a percentage is progress', () => {
    equal(progressOfLine('12 MiB of 48 MiB (25.0%)')?.share, 0.25);
    equal([progressOfLine('connecting'), progressOfLine('GET /a%20b 250%')], [undefined, undefined]);
});

test('the log of a bulk task has the result of each guest that ended', () => {
    const log = [
        'VM 100: start',
        'CT 101: migrate to b',
        'VM 102: stop',
        'VM 100: OK',
        'VM 102: got timeout',
    ];
    const results = resultsOfBulkLog([...log, 'WARN: VM 103: slow', 'TASK ERROR: 1 failed; VM 102: other']);
    equal(
        [...results],
        [
            [100, 'OK'],
            [102, 'got timeout'],
            [103, 'OK'],
        ],
    );
});

test('another CD keeps the settings of its drive', () => {
    const config = {
        ide2: 'local:iso/a.iso,media=cdrom,size=3M,backup=0',
        ide3: 'local:100/vm-100-cloudinit.qcow2,media=cdrom',
        scsi0: 'local:100/vm-100-disk-0.raw',
    };
    equal(cdDrives(config), ['ide2']);
    equal([mediumOf(config.ide2), mediumOf('media=cdrom,file=none')], ['local:iso/a.iso', 'none']);
    equal(withMedium(config.ide2, 'none'), 'none,media=cdrom,backup=0');
});

test('a tag without a text colour gets a readable one', () => {
    const map = 'dark:000080;light:ffff00;own:ff0000:00ff00';
    for (const option of [`color-map=${map},shape=full`, { 'color-map': map, shape: 'full' }]) {
        const { shape, colours } = parseTagStyle(option);
        equal(
            [shape, ...[...colours.values()].map(({ color }) => color)],
            ['full', '#ffffff', '#000000', '#00ff00'],
        );
    }
    equal(parseTagStyle(undefined).shape, 'circle');
});

test('a consent text is plain or base64', () => {
    equal(['Test', 'Staff only.', 'YQrtlZw='].map(decodeConsent), ['Test', 'Staff only.', 'a\n한']);
});

test('an upload has the name that the storage gives it', () => {
    equal(storedName('my disc (ü).iso'), 'my_disc__ü_.iso');
    equal(storedName('설치 디스크.iso'.normalize('NFD')), '설치_디스크.iso');
});

test('the search finds addresses, the exact one first', () => {
    const guests = [
        completeRow({ id: 'qemu/200', vmid: 200, ip: '10.0.0.15', mac: 'BC:24:11:00:00:0A' }),
        completeRow({ id: 'lxc/201', vmid: 201, ip: 'fd00::1,10.0.0.1' }),
    ];
    const find = (text: string) => searchResources(guests, text, 9).map(({ vmid }) => vmid);
    equal(['10.0.0.1', 'bc-24-11', '00:0a', 'FD00::', '10'].map(find), [[201, 200], [200], [200], [201], []]);
});

test('a phrase has its verb at either end', () => {
    const isVerb = ({ verb }: { verb: string[] }) => beginsWords(verb, 'Shut down');
    equal(
        splitPhrase(['shut', 'down', 'web'])
            .filter(isVerb)
            .map(({ object }) => object),
        ['down web', 'web'],
    );
    equal(
        splitPhrase(['web', 'shut'])
            .filter(isVerb)
            .map(({ object }) => object),
        ['web'],
    );
});

test('a range runs in both directions', () => {
    const ids = ['a', 'b', 'c', 'd'];
    equal([idsBetween(ids, 'd', 'b'), idsBetween(ids, 'gone', 'c')], [['b', 'c', 'd'], ['c']]);
});

test('a lost node in maintenance is offline', () => {
    const state = (status: string) => stateOf(completeRow({ id: 'node/a', status, maintenance: 1 }));
    equal(['online', 'offline'].map(state), ['maintenance', 'offline']);
});
