// Tests of core/typing.ts.
import { strokeFor } from '../core/typing';
import { equal, test } from './check';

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
