// Orders the snapshots and backups of a guest by time, and draws the tree of the snapshots beside them.

export interface Moment {
    id: string;
    /** Seconds since 1970. */
    time: number;
    /** The id of the snapshot that it is based on. */
    parent?: string;
    /** False for a backup, which stands beside the tree. */
    inTree: boolean;
}

/** The lines in one row. Each branch of the tree runs down a numbered lane. */
export interface Lanes {
    /** The lane of the row's dot; undefined for a backup. */
    own?: number;
    /** Lanes that come from above and end in the dot. */
    ending: number[];
    /** Lanes that pass the row. */
    passing: number[];
    /** A line leads from the dot down to the parent. */
    continues: boolean;
}

/** A child stands above its parent, even if a clock was set back between them. */
function sortNewestFirst<T extends Moment>(moments: T[]): T[] {
    const byId = new Map(moments.map((moment) => [moment.id, moment]));
    const ranked = moments.map((moment) => {
        let [time, depth] = [moment.time, 0];
        for (
            let at = byId.get(moment.parent ?? '');
            at && depth < moments.length;
            at = byId.get(at.parent ?? '')
        )
            [time, depth] = [Math.max(time, at.time), depth + 1];
        return { moment, time, depth };
    });
    return ranked.sort((a, b) => b.time - a.time || b.depth - a.depth).map(({ moment }) => moment);
}

export function layOutTimeline<T extends Moment>(moments: T[]): (T & Lanes)[] {
    const ids = new Set(moments.map(({ id }) => id));
    const awaited: (string | undefined)[] = []; // for each lane, the snapshot that it leads to
    return sortNewestFirst(moments).map((moment) => {
        const busy = awaited.flatMap((id, lane) => (id === undefined ? [] : lane));
        const ending = busy.filter((lane) => awaited[lane] === moment.id);
        const passing = busy.filter((lane) => !ending.includes(lane));
        if (!moment.inTree) return { ...moment, ending, passing, continues: false };
        const own = ending[0] ?? [...awaited, undefined].indexOf(undefined);
        const continues = ids.has(moment.parent ?? '');
        for (const lane of ending) awaited[lane] = undefined;
        awaited[own] = continues ? moment.parent : undefined;
        return { ...moment, own, ending, passing, continues };
    });
}

/** Returns the display name of a snapshot, or else its name. */
export function snapshotTitle(snapshot: Record<string, unknown>): string {
    return String(snapshot['display-name'] ?? snapshot.name);
}
