// Tests of the parser for notes.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { parseMarkdown, type Piece } from '../core/markdown';

function outline(piece: Piece): string {
    if (typeof piece === 'string') return piece;
    return `${piece.tag}${piece.number ?? ''}${piece.href ? `<${piece.href}>` : ''}{${piece.children.map(outline).join('')}}`;
}

const parsed = (text: string) => parseMarkdown(text).map(outline).join(' ');

test('notes have headings, lists, quotes, code and tables', () => {
    equal(
        parsed('## Web\r\nline 1\nline 2\n\n---\n> a\n> b'),
        'h2{Web} p{line 1\nline 2} hr{} blockquote{p{a\nb}}',
    );
    equal(parsed('- a\n  - b\n- c\n\n3. d'), 'ul{li{p{a}ul{li{p{b}}}}li{p{c}}} ol3{li{p{d}}}');
    equal(parsed('```sh\n# *x*\n```\nafter'), 'pre{# *x*} p{after}');
    equal(
        parsed('| a | b |\n|---|:-:|\n| 1 | x\\|y |'),
        'table{thead{tr{th{a}th{b}}}tbody{tr{td{1}td{x|y}}}}',
    );
});

test('marks inside a line, and text that only looks like them', () => {
    equal(parsed('**a** *b* ~~c~~ `*d*` \\*e\\*'), 'p{strong{a} em{b} del{c} code{*d*} *e*}');
    equal(parsed('my_long_name and 2 * 3 * 4 #1'), 'p{my_long_name and 2 * 3 * 4 #1}');
});

test('only addresses of the web and of mail become links', () => {
    equal(
        parsed('See https://a.example/x_y_z.'),
        'p{See a<https://a.example/x_y_z>{https://a.example/x_y_z}.}',
    );
    equal(parsed('[**w**](http://a.example/(1))'), 'p{a<http://a.example/(1)>{strong{w}}}');
    equal(parsed('![logo](https://a.example/l.png)'), 'p{a<https://a.example/l.png>{logo}}');
    for (const text of [
        '[x](javascript:alert(1))',
        '[x](/api2/json/a)',
        '[x](data:text/html,a)',
        '[x](JaVaScRiPt:alert(1))',
        '[x](//a.example/)',
        '![x](data:image/png;base64,AAAA)',
        '<javascript:alert(1)>',
        'ftp://a.example/ and anna@ad.example.com',
        '<b onclick=a>x</b>',
        '<script>alert(1)</script>',
    ])
        equal(parseMarkdown(text), [{ tag: 'p', children: [text] }]);
});

test('a link shows its address as typed, and contains no other link', () => {
    equal(parsed('http://xn--80ak6aa92e.com'), 'p{a<http://xn--80ak6aa92e.com>{http://xn--80ak6aa92e.com}}');
    equal(parsed('[wiki]: http://nas:8080'), 'p{[wiki]: a<http://nas:8080>{http://nas:8080}}');
    equal(parsed('![](http://a.example)'), 'p{a<http://a.example>{http://a.example}}');
    equal(parsed('[![b](http://b.example)](mailto:a@a.example)'), 'p{a<mailto:a@a.example>{b}}');
    equal(parsed('![[b](http://b.example)](http://a.example)'), 'p{a<http://a.example>{b}}');
    equal(parsed('[a]() ![b]()'), 'p{span{a} span{b}}');
});

test('deep nesting ends as plain text', () => {
    equal(
        parsed(`${'> '.repeat(5000)}x`),
        `${'blockquote{'.repeat(18)}${'> '.repeat(4982)}x${'}'.repeat(18)}`,
    );
    equal(parsed(`${'- '.repeat(5000)}x`), `${'ul{li{'.repeat(9)}${'- '.repeat(4991)}x${'}}'.repeat(9)}`);
    equal(parsed(`${'*'.repeat(5000)}x${'*'.repeat(5000)}`), 'p{strong{x}}');
});
