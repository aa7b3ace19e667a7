// Parses a safe subset of Markdown into a tree. HTML stays text, and no image is loaded.

export type Tag =
    | 'p'
    | 'h'
    | 'pre'
    | 'hr'
    | 'blockquote'
    | 'ul'
    | 'ol'
    | 'li'
    | 'table'
    | 'tr'
    | 'th'
    | 'td'
    | 'a'
    | 'code'
    | 'strong'
    | 'em'
    | 'del';

export interface Element {
    tag: Tag;
    children: Piece[];
    /** Of a link: an address with the scheme http, https or mailto. */
    href?: string;
    /** The level of a heading, or the first number of a list. */
    number?: number;
}

export type Piece = string | Element;

const DEPTH_MAX = 8;
const SAFE_ADDRESS = /^(https?:\/\/|mailto:)[^\s<>"]+$/i;
// Each span has a bounded length, so that a long text without its closing mark stays cheap.
const INLINE = new RegExp(
    [
        /\\(?<escaped>[!-/:-@[-`{-~])/,
        /`(?<code>[^`\n]{1,500})`/,
        /!?\[(?<label>[^[\]\n]{0,500})\]\((?<target>(?:[^\s()]|\([^\s()]{0,200}\)){1,2000})(?: "[^"\n]{0,200}")?\)/,
        /<(?<bracketed>(?:https?:\/\/|mailto:)[^\s<>"]{1,2000})>/,
        /(?<bare>\bhttps?:\/\/[^\s<>"]{0,2000}[^\s<>".,;:!?')*\]])/,
        /(?:\*\*|\b__)(?<strong>\S(?:.{0,500}?\S)??)(?:\*\*(?!\*)|__\b)/,
        /~~(?<del>\S(?:.{0,500}?\S)??)~~/,
        /(?:\*|\b_)(?<em>[^\s*_](?:[^*\n]{0,500}?[^\s*])??)(?:\*|_\b)/,
    ]
        .map((part) => part.source)
        .join('|'),
    'g',
);

const element = (tag: Tag, children: Piece[], more: Partial<Element> = {}): Element => ({
    tag,
    children,
    ...more,
});

function readSpan(match: RegExpMatchArray, depth: number, inLink: boolean): Piece {
    const found = match.groups!;
    if (found.escaped) return found.escaped;
    if (found.code) return element('code', [found.code]);
    const tag = (['strong', 'del', 'em'] as const).find((name) => found[name]);
    if (tag) return element(tag, parseInline(found[tag], depth + 1, inLink));
    const href = found.target ?? found.bracketed ?? found.bare;
    if (inLink || !SAFE_ADDRESS.test(href)) return match[0];
    return element('a', found.label ? parseInline(found.label, depth + 1, true) : [href], { href });
}

function parseInline(text: string, depth = 0, inLink = false): Piece[] {
    if (depth > DEPTH_MAX) return [text];
    const pieces: Piece[] = [];
    let at = 0;
    for (const match of text.matchAll(INLINE)) {
        pieces.push(text.slice(at, match.index), readSpan(match, depth, inLink));
        at = match.index + match[0].length;
    }
    return [...pieces, text.slice(at)].filter((piece) => piece !== '');
}

const FENCE = /^ {0,3}(```|~~~)/;
const HEADING = /^ {0,3}(#{1,6}) +(\S.*)$/;
const RULE = /^ {0,3}([-*_])( ?\1){2,} *$/;
const QUOTE = /^ {0,3}> ?/;
const ITEM = /^( {0,3})(?:[-*+]|(\d{1,9})[.)]) +/;

/** A reader gets the lines and the index of its first one. It returns a block and the index after it. */
type Reader = (lines: string[], at: number, depth: number) => [Element, number] | undefined;

function skipWhile(lines: string[], from: number, holds: (line: string, at: number) => boolean): number {
    let at = from;
    while (at < lines.length && holds(lines[at], at)) at++;
    return at;
}

const readCode: Reader = (lines, at) => {
    const fence = FENCE.exec(lines[at])?.[1];
    if (!fence) return undefined;
    const end = skipWhile(lines, at + 1, (line) => !line.trimStart().startsWith(fence));
    return [element('pre', [lines.slice(at + 1, end).join('\n')]), end + 1];
};

const readLine: Reader = (lines, at) => {
    const heading = HEADING.exec(lines[at]);
    if (heading) return [element('h', parseInline(heading[2]), { number: heading[1].length }), at + 1];
    return RULE.test(lines[at]) ? [element('hr', []), at + 1] : undefined;
};

const readQuote: Reader = (lines, at, depth) => {
    const end = skipWhile(lines, at, (line) => QUOTE.test(line));
    const inner = lines.slice(at, end).map((line) => line.replace(QUOTE, ''));
    return end > at ? [element('blockquote', parseBlocks(inner, depth + 1)), end] : undefined;
};

const readList: Reader = (lines, start, depth) => {
    const first = ITEM.exec(lines[start]);
    if (!first) return undefined;
    const items: Element[] = [];
    const isNested = (line: string) => line.search(/\S/) > first[1].length + 1;
    let at = start;
    for (
        let item: RegExpExecArray | null = first;
        item && !item[2] === !first[2];
        item = ITEM.exec(lines[at] ?? '')
    ) {
        const end = skipWhile(lines, at + 1, (line) => isNested(line) || line.trim() === '');
        const width = item[0].length;
        const rest = lines.slice(at + 1, end).map((line) => line.slice(Math.min(width, line.search(/\S|$/))));
        items.push(element('li', parseBlocks([lines[at].slice(width), ...rest], depth + 1)));
        at = end;
    }
    return [first[2] ? element('ol', items, { number: Number(first[2]) }) : element('ul', items), at];
};

function cellsOf(line: string): string[] {
    const inner = line.trim().replace(/^\||(?<!\\)\|$/g, '');
    return inner.split(/(?<!\\)\|/).map((cell) => cell.trim());
}

function startsTable(lines: string[], at: number): boolean {
    const below = lines[at + 1] ?? '';
    return (
        lines[at].includes('|') &&
        below.includes('|') &&
        cellsOf(below).every((cell) => /^:?-+:?$/.test(cell))
    );
}

const readTable: Reader = (lines, at) => {
    if (!startsTable(lines, at)) return undefined;
    const end = skipWhile(lines, at + 2, (line) => line.includes('|'));
    const row = (tag: Tag, line: string) =>
        element(
            'tr',
            cellsOf(line).map((cell) => element(tag, parseInline(cell))),
        );
    return [
        element('table', [row('th', lines[at]), ...lines.slice(at + 2, end).map((line) => row('td', line))]),
        end,
    ];
};

/** A paragraph keeps its line breaks, because many notes are plain text. */
const readParagraph: Reader = (lines, start) => {
    const continues = (line: string, at: number) =>
        line.trim() !== '' &&
        ![FENCE, HEADING, RULE, QUOTE, ITEM].some((mark) => mark.test(line)) &&
        !startsTable(lines, at);
    const end = skipWhile(lines, start + 1, continues);
    return [element('p', parseInline(lines.slice(start, end).join('\n'))), end];
};

const READERS = [readCode, readLine, readQuote, readList, readTable, readParagraph];

function parseBlocks(lines: string[], depth: number): Element[] {
    if (depth > DEPTH_MAX) return [element('p', [lines.join('\n')])];
    const blocks: Element[] = [];
    const skipBlank = (from: number) => skipWhile(lines, from, (line) => line.trim() === '');
    for (let at = skipBlank(0); at < lines.length;) {
        let found: ReturnType<Reader>;
        for (const read of READERS) found ??= read(lines, at, depth);
        blocks.push(found![0]);
        at = skipBlank(found![1]);
    }
    return blocks;
}

export function parseMarkdown(text: string): Element[] {
    return parseBlocks(text.replaceAll('\t', '    ').split(/\r\n?|\n/), 0);
}
