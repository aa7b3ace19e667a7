// Groups the tabs of a place, so that its first row stays short.

export interface GroupedTab {
    /** The key of the tab that stands for this one in the first row. */
    under?: string;
}

/** Returns the tabs of the first row. A tab stays there if the user lacks the tab that it belongs under. */
export function firstRow<T extends GroupedTab>(listed: T[], keyOf: (tab: T) => string): T[] {
    const keys = new Set(listed.map(keyOf));
    return listed.filter(({ under }) => under === undefined || !keys.has(under));
}
