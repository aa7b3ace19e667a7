// Tests of fleets, and of the rights of their users.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { isTaken, sourceOf } from '../core/fleet';
import { isOnlyInAtoll } from '../core/own-places';
import { hasOnlyDesktopRights, hasSystemRights } from '../core/rights';

const DESKTOP = { 'VM.Audit': 1, 'VM.Console': 1, 'VM.PowerMgmt': 1 };

test('any further right gives a user of desktops the whole page', () => {
    equal(hasOnlyDesktopRights({}), true);
    equal(hasOnlyDesktopRights({ '/': {}, '/vms/100': DESKTOP }), true);
    equal(hasOnlyDesktopRights({ '/vms': DESKTOP }), false);
    equal(hasOnlyDesktopRights({ '/sites/b/vms/100': DESKTOP }), false);
    equal(hasOnlyDesktopRights({ '/vms/100': { ...DESKTOP, 'VM.Backup': 1 } }), false);
});

test('a role on a fleet shows no nodes', () => {
    equal(hasSystemRights({ '/fleets/web': { 'Sys.Audit': 1 } }), false);
});

test('a user can give back a desktop that is not ready yet', () => {
    equal(
        ['preparing', 'unknown', 'available', 'full'].map((status) => isTaken({ status })),
        [true, true, false, false],
    );
});

test('an image is the source of a fleet without a template', () => {
    equal(sourceOf({ image: 'debian-13' }), 'debian-13');
});

test('Proxmox VE has no fleets and no record of changes', () => {
    const places = [
        '/fleets?add=1',
        '/fleets/web/members',
        '/guest/100/changes',
        '/guest/100',
        '/storage/changes',
        '/',
    ];
    equal(places.filter(isOnlyInAtoll), places.slice(0, 3));
});
