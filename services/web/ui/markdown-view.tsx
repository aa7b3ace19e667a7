// Draws notes. The text becomes elements, never HTML.
import { h, type ComponentChildren } from 'preact';
import { useMemo } from 'preact/hooks';
import { parseMarkdown, type Piece } from '../core/markdown';
import './markdown.css';

function show(piece: Piece): ComponentChildren {
    if (typeof piece === 'string') return piece;
    const { tag, href, number } = piece;
    const children = piece.children.map(show);
    // Notes stand below the heading of a card, so their own headings differ only in size.
    if (tag === 'h') return <h3 data-level={number}>{children}</h3>;
    if (tag === 'ol') return <ol start={number}>{children}</ol>;
    if (tag === 'a') return h('a', { href, target: '_blank', rel: 'noopener noreferrer' }, children);
    return h(tag, null, children);
}

export default function MarkdownView({ text }: { text: string }) {
    return <div class="markdown">{useMemo(() => parseMarkdown(text).map(show), [text])}</div>;
}
