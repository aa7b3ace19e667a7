// Tests of core/typing.ts.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { strokeFor } from '../core/typing';

test('a character is typed with the keys of the layout', () => {
    equal(
        [
            strokeFor('z', 'us'),
            strokeFor('z', 'de'),
            strokeFor('?', 'us'),
            strokeFor('|', 'de'),
            strokeFor('~', 'de'),
        ],
        [
            ['KeyZ'],
            ['KeyY'],
            ['ShiftLeft', 'Slash'],
            ['AltRight', 'IntlBackslash'],
            ['AltRight', 'BracketRight'],
        ],
    );
    equal(strokeFor('한', 'us') ?? null, null);
});
