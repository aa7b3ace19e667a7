// Tests of how the page reads what users type.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { readJoinToken, withRealm } from '../core/login';
import { brokenRule } from '../core/name-rules';
import { inOwnUnit } from '../core/units';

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

test('a size with a unit is converted to the unit of its input', () => {
    equal(
        ['2G', '1.5 GiB', '512m', '2048', '2X'].map((text) => inOwnUnit('memory', text)),
        ['2048', '1536', '512', '2048', '2X'],
    );
    equal(
        [inOwnUnit('growth', '10240M'), inOwnUnit('disk-size', '1T'), inOwnUnit('name', '2G')],
        ['10', '1024', '2G'],
    );
});

test('ports, the names of tokens and the addresses of webhooks have rules', () => {
    const broken = (format: string, ...texts: string[]) => texts.filter((text) => brokenRule(format, text));
    equal(broken('ports', '22,8000:65535', 'ssh', '65536', '80,99999'), ['65536', '80,99999']);
    equal(broken('token-name', 'ci-1.x', '1st', 'a b'), ['1st', 'a b']);
    equal(broken('http-url', 'htt', 'https://example.com/{{a}}', 'example.com'), ['example.com']);
});
