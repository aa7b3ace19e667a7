// Tests of core/help.ts.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { helpAddress } from '../core/help';

const table = {
    '/guest/:vmid/:tab?': 'guest.html',
    '/guest/:vmid/options': ['vm.html', 'ct.html'],
    '/guest/:vmid/:tab? clone': 'clone.html',
};
const find = (path: string, panel: string | null = null) =>
    helpAddress(table, path, panel, ({ vmid }) => vmid === '200');

test('help prefers the panel to the tab, and the tab to the place', () => {
    equal(find('/guest/100'), '/docs/guest.html');
    equal(find('/guest/100/options', 'other'), '/docs/vm.html');
    equal(find('/guest/100/options', 'clone'), '/docs/clone.html');
});

test('help tells a container from a VM', () => equal(find('/guest/200/options'), '/docs/ct.html'));

test('help for an unknown address is the front page', () => equal(find('/nothing', 'clone'), '/docs/'));
