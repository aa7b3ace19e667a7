// Matches the words of a search against names.

export function wordsOf(text: string): string[] {
    return text.toLowerCase().split(/\s+/).filter(Boolean);
}

/** Each word must begin a word of the text. */
export function beginsWords(words: string[], text: string): boolean {
    const parts = text.toLowerCase().split(/[\s/:·›,()_-]+/);
    const pieces = words.flatMap((word) => word.split(/[_-]/)).filter(Boolean);
    return pieces.length > 0 && pieces.every((word) => parts.some((part) => part.startsWith(word)));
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
export function findEntries<T extends Findable>(entries: T[], words: string[]): T[] {
    const ranks: T[][] = [[], [], []];
    for (const entry of entries) {
        const { label, detail = '', terms = '' } = entry;
        if (!beginsWords(words, `${label} ${detail} ${terms}`)) continue;
        ranks[beginsWords(words, label) ? 0 : beginsWords(words, `${label} ${detail}`) ? 1 : 2].push(entry);
    }
    return ranks.flat();
}
