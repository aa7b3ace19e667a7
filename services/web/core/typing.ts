// Turns text into the keys that produce it. A VM sees only keys, so the guest's layout must be known.

export type Layout = 'us' | 'de';

/** The keys of a stroke are pressed in this order and released in reverse. They are KeyboardEvent codes. */
export type Stroke = string[];

const keysOf = (prefix: string, names: string) => [...names].map((name) => prefix + name);

// prettier-ignore
const CODES = [
    'Backquote', ...keysOf('Digit', '1234567890'), 'Minus', 'Equal',
    ...keysOf('Key', 'QWERTYUIOP'), 'BracketLeft', 'BracketRight', 'Backslash',
    ...keysOf('Key', 'ASDFGHJKL'), 'Semicolon', 'Quote',
    ...keysOf('Key', 'ZXCVBNM'), 'Comma', 'Period', 'Slash', 'IntlBackslash',
];

/** The characters of CODES: alone, with Shift, and with AltGr. A space marks none, or a dead key. */
const LAYOUTS: Record<Layout, string[]> = {
    us: [
        "`1234567890-=qwertyuiop[]\\asdfghjkl;'zxcvbnm,./",
        '~!@#$%^&*()_+QWERTYUIOP{}|ASDFGHJKL:"ZXCVBNM<>?',
    ],
    de: [
        ' 1234567890ß qwertzuiopü+#asdfghjklöäyxcvbnm,.-<',
        '°!"§$%&/()=? QWERTZUIOPÜ*\'ASDFGHJKLÖÄYXCVBNM;:_>',
        '  ²³   {[]}\\ @ €        ~'.padEnd(CODES.length - 1) + '|',
    ],
};
const MODIFIERS = [[], ['ShiftLeft'], ['AltRight']];
const SPACES: Record<string, string> = { ' ': 'Space', '\n': 'Enter', '\t': 'Tab' };

/** Returns undefined if the layout has no key for the character. */
export function strokeFor(character: string, layout: Layout): Stroke | undefined {
    if (character in SPACES) return [SPACES[character]];
    const level = LAYOUTS[layout].findIndex((characters) => characters.includes(character));
    return level < 0 ? undefined : [...MODIFIERS[level], CODES[LAYOUTS[layout][level].indexOf(character)]];
}
