// Turns the tokens of markdown-it into a tree of safe elements. HTML stays text, and an image becomes a link.
import MarkdownIt, { type StateBlock, type Token } from 'markdown-it';

export interface Element {
    /** The name of an HTML element, or "h" for a heading. */
    tag: string;
    children: Piece[];
    /** Of a link: an address with the scheme http, https or mailto. */
    href?: string;
    /** The level of a heading, or the first number of a list. */
    number?: number;
}

export type Piece = string | Element;

const LEVEL_MAX = 18; // a quote takes one level, and a list takes two
const SAFE_ADDRESS = /^(https?:\/\/|mailto:)[^\s<>"]+$/i;

/** Takes a deeply nested line as plain text, because markdown-it drops the text beyond its own limit. */
function readDeepLine(state: StateBlock, line: number): boolean {
    if (state.level < LEVEL_MAX) return false;
    state.line = line + 1;
    state.push('text', '', 0).content = state.getLines(line, state.line, state.blkIndent, true);
    return true;
}

// Many notes are plain text. So a line such as "[wiki]: https://..." stays visible, and user@realm is no link.
const parser = new MarkdownIt({ html: false, linkify: true }).disable('reference');
parser.linkify.set({ fuzzyEmail: false });
parser.validateLink = (address) => SAFE_ADDRESS.test(address);
parser.normalizeLinkText = (text) => text; // a decoded host name could imitate another one
parser.block.ruler.before('table', 'deep_line', readDeepLine);

function makeElement(token: Token, children: Piece[]): Element {
    const { tag } = token;
    if (tag === 'a' || tag === 'img') {
        const href = String(token.attrGet('href') ?? token.attrGet('src'));
        if (!SAFE_ADDRESS.test(href)) return { tag: 'span', children }; // markdown-it accepts an empty address
        return { tag: 'a', children: children.length > 0 ? children : [href], href };
    }
    if (tag === 'ol') return { tag, children, number: Number(token.attrGet('start') ?? 1) };
    if (token.type === 'heading_open') return { tag: 'h', children, number: Number(tag.slice(1)) };
    return { tag: tag === 's' ? 'del' : tag, children };
}

/** Returns the pieces for a token that neither opens nor closes an element. */
function readLeaf(token: Token, spans: string[]): Piece[] {
    const { type, tag, content, children } = token;
    if (type === 'inline') return readTokens(children!, spans);
    if (type === 'image') {
        const label = readTokens(children ?? [], [...spans, 'a']);
        return spans.includes('a') ? label : [makeElement(token, label)];
    }
    if (tag === 'br') return ['\n'];
    if (tag === 'hr') return [{ tag, children: [] }];
    if (tag === 'code') return [{ tag: token.block ? 'pre' : tag, children: [content.replace(/\n$/, '')] }];
    return content ? [content] : [];
}

/**
 * Builds the tree of a list of tokens. `spans` has the tags of the open elements within a line. Such a tag is not
 * repeated inside itself, so that no link contains a link and thousands of stars make no deep tree.
 */
function readTokens(tokens: Token[], spans: string[]): Piece[] {
    const parents: { opening: Token; pieces: Piece[]; spans: string[] }[] = [];
    let pieces: Piece[] = [];
    for (const token of tokens) {
        if (token.nesting === 0) {
            pieces.push(...readLeaf(token, spans));
        } else if (token.nesting === 1) {
            parents.push({ opening: token, pieces, spans });
            if (spans.includes(token.tag)) continue;
            pieces = [];
            if (!token.block) spans = [...spans, token.tag];
        } else {
            const parent = parents.pop()!;
            if (parent.pieces !== pieces) parent.pieces.push(makeElement(parent.opening, pieces));
            ({ pieces, spans } = parent);
        }
    }
    return pieces;
}

export function parseMarkdown(text: string): Piece[] {
    return readTokens(parser.parse(text, {}), []);
}
