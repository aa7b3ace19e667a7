// Changes the tags of a guest.

/** The cluster usually stores tags in lower case, so a tag to remove matches in any case unless it matches exactly. */
export function editTags(tags: string[], added: string[], removed: string[]): string[] {
    const isRemoved = (tag: string) =>
        removed.some((word) =>
            tags.includes(word) ? word === tag : word.toLowerCase() === tag.toLowerCase(),
        );
    return [...new Set([...tags.filter((tag) => !isRemoved(tag)), ...added])];
}

/** The cluster may sort the tags, and change their case. */
export function sameTags(a: string[], b: string[]): boolean {
    const keyOf = (tags: string[]) => [...new Set(tags.map((tag) => tag.toLowerCase()))].sort().join();
    return keyOf(a) === keyOf(b);
}
