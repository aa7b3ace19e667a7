// Matches the words of a search against names.

export function wordsOf(text: string): string[] {
    return text.toLowerCase().split(/\s+/).filter(Boolean);
}

/** A shorter word is too near to too many others. */
const FORGIVEN_LENGTH = 4;

type Match = (word: string, part: string) => boolean;

const begins: Match = (word, part) => part.startsWith(word);

/** Forgives one wrong, missing or extra letter, or two swapped ones. */
const nearlyBegins: Match = (word, part) => {
    const at = word.split('').findIndex((letter, index) => letter !== part[index]);
    if (at < 0 || word.length < FORGIVEN_LENGTH) return at < 0;
    const [typed, meant] = [word.slice(at), part.slice(at)];
    return (
        meant.slice(1).startsWith(typed.slice(1)) ||
        meant.slice(1).startsWith(typed) ||
        meant.startsWith(typed.slice(1)) ||
        meant.startsWith(typed[1] + typed[0] + typed.slice(2))
    );
};

/** Each word must begin a word of the text. */
export function beginsWords(words: string[], text: string, match = begins): boolean {
    const parts = text.toLowerCase().split(/[\s/:·›,()_-]+/);
    const pieces = words.flatMap((word) => word.split(/[_-]/)).filter(Boolean);
    return pieces.length > 0 && pieces.every((word) => parts.some((part) => match(word, part)));
}

/** Returns each way to read the words as a verb and the name of its object, in either order. */
export function splitPhrase(words: string[]): { verb: string[]; object: string }[] {
    return words.slice(1).flatMap((_, index) => {
        const [head, tail] = [words.slice(0, index + 1), words.slice(index + 1)];
        return [
            { verb: head, object: tail.join(' ') },
            { verb: tail, object: head.join(' ') },
        ];
    });
}

export interface Findable {
    label: string;
    /** Tells entries of the same label apart, such as the name of a node. */
    detail?: string;
    /** Further words that find it. */
    terms?: string;
}

/** Returns the entries that have all words. Those with the words in their label come first. */
export function findEntries<T extends Findable>(entries: T[], words: string[], match = begins): T[] {
    const ranks: T[][] = [[], [], []];
    const has = (text: string) => beginsWords(words, text, match);
    for (const entry of entries) {
        const { label, detail = '', terms = '' } = entry;
        if (has(`${label} ${detail} ${terms}`))
            ranks[has(label) ? 0 : has(`${label} ${detail}`) ? 1 : 2].push(entry);
    }
    return ranks.flat();
}

/** Like findEntries(), with one typing error in each word. */
export function findMistyped<T extends Findable>(entries: T[], words: string[]): T[] {
    return findEntries(entries, words, nearlyBegins);
}
