// Matches the words of a search against names.

export function wordsOf(text: string): string[] {
    return text.toLowerCase().split(/\s+/).filter(Boolean);
}

/** Each word must begin a word of the text. */
export function beginsWords(words: string[], text: string): boolean {
    const parts = text.toLowerCase().split(/[\s/:·-]+/);
    return words.every((word) => parts.some((part) => part.startsWith(word)));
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
