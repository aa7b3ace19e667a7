// Finds sections of the manual in the index that tools/manual/search_index.py writes.

export interface ManualIndex {
    passages: string[];
    pages: [path: string, title: string, sections: [anchor: string, title: string, passages: number[]][]][];
}

export interface ManualSection {
    address: string;
    page: string;
    title: string;
    /** In lower case, with a blank before each word. */
    heading: string;
    text: string;
}

const MENTIONS_MAX = 5;
/** A question has these words, and its answer does not. */
const FILLERS = ['how', 'i', 'me', 'my', 'myself', 'our', 'we', 'why'];

const normalize = (text: string) => ` ${text.toLowerCase().replace(/[^\p{L}\p{N}]+/gu, ' ')}`;

/** Leaves out the pages for developers. */
export function sectionsOf({ passages, pages }: ManualIndex): ManualSection[] {
    const texts = passages.map(normalize);
    return pages
        .filter(([path]) => !path.startsWith('internals/'))
        .flatMap(([path, page, sections]) =>
            sections.map(([anchor, title, numbers]) => ({
                address: anchor ? `${path}#${anchor}` : path,
                page,
                title,
                heading: normalize(title),
                text: normalize(page) + numbers.map((at) => texts[at]).join(''),
            })),
        );
}

function rank({ address, heading, text }: ManualSection, words: string[]): number {
    if (!words.every((word) => heading.includes(word) || text.includes(word))) return 0;
    const inHeading = words.filter((word) => heading.includes(word)).length;
    const mentions = Math.min(MENTIONS_MAX, text.split(words.join('')).length - 1);
    return 1 + 10 * inHeading + mentions + (/^(guides|tutorial)\//.test(address) ? 12 : 0);
}

/** Each word must begin a word of the section. Headings and guides rank first. */
export function searchManual(sections: ManualSection[], text: string): ManualSection[] {
    const all = normalize(text.replace(/\w+n['’]t\b/gi, 'not')).match(/ \S+/g) ?? [];
    const words = all.filter((word) => !FILLERS.includes(word.trim()));
    if (words.length === 0) return [];
    const ranked = sections.map((section) => ({ section, rank: rank(section, words) }));
    return ranked
        .filter((one) => one.rank > 0)
        .sort((a, b) => b.rank - a.rank)
        .map(({ section }) => section);
}
