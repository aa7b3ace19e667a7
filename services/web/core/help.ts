// Finds the section of the manual for an address of the page.
import { matchRoute, type RouteParams } from './route';

/**
 * A key is the pattern of a place, of one of its tabs, or a pattern and the name of a side panel after a blank.
 * A value is a section, or a pair of sections: for a VM and for a container.
 */
export type HelpTable = Record<string, string | string[]>;

export const MANUAL = '/docs/';

/** Prefers the open panel to the tab, and the tab to the place. An unknown address gets the front page. */
export function helpAddress(
    table: HelpTable,
    path: string,
    panel: string | null,
    isContainer: (params: RouteParams) => boolean,
): string {
    const matches = Object.entries(table).flatMap(([key, sections]) => {
        const [pattern, name] = key.split(' ');
        const params = matchRoute(pattern, path);
        if (!params || (name && name !== panel)) return [];
        const section = typeof sections === 'string' ? sections : sections[isContainer(params) ? 1 : 0];
        return [{ section, rank: name ? 2 : pattern.endsWith('?') ? 0 : 1 }];
    });
    return MANUAL + (matches.sort((a, b) => b.rank - a.rank).at(0)?.section ?? '');
}
