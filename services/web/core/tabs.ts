// Groups the tabs of a place, so that its first row stays short.

const TABS_MAX = 10;

export interface GroupedTab {
    /** The key of the tab that stands for this one in the first row. */
    under?: string;
}

/** Returns the tabs of the first row. A tab stays there if the user lacks the tab that it belongs under. */
export function firstRow<T extends GroupedTab>(listed: T[], keyOf: (tab: T) => string): T[] {
    const keys = new Set(listed.map(keyOf));
    return listed.filter(({ under }) => under === undefined || !keys.has(under));
}

/** Returns the tabs that a row shows, and those behind "More". The current tab is always in sight. */
export function foldRow<T extends { href: string; folded?: boolean }>(
    tabs: T[],
    current: string,
): [shown: T[], more: T[]] {
    const wanted = tabs.filter(({ href, folded }) => !folded || href === current);
    if (wanted.length === tabs.length && tabs.length <= TABS_MAX) return [tabs, []];
    const others = wanted.filter(({ href }) => href !== current);
    const surplus = others.slice(TABS_MAX - 1 - (wanted.length - others.length));
    const shown = wanted.filter((tab) => !surplus.includes(tab));
    return [shown, tabs.filter((tab) => !shown.includes(tab))];
}
