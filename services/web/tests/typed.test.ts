// Tests of how the page reads what users type.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { readJoinToken, withRealm } from '../core/login';

test('only a known realm counts as one', () => {
    equal(
        ['lee', 'lee@example.com', 'root@pam', 'lee@example.com@pve'].map((name) =>
            withRealm(name, 'pve', ['pam', 'pve']),
        ),
        ['lee@pve', 'lee@example.com@pve', 'root@pam', 'lee@example.com@pve'],
    );
});

test('a join token loses its blanks and tells its address', () => {
    equal(readJoinToken(' 192.0.2.1:8006/AB:CD\n/x.y \n'), {
        token: '192.0.2.1:8006/AB:CD/x.y',
        address: '192.0.2.1',
    });
    equal(
        ['[fd00::1]:8006/AB/x', 'x.y'].map((text) => readJoinToken(text).address),
        ['fd00::1', ''],
    );
});
