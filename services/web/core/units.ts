// Splits sizes and durations into figures and units.

const SIZE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
const TIME_UNITS = [
    ['days', 86400],
    ['hours', 3600],
    ['minutes', 60],
    ['seconds', 1],
] as const;

export type TimeUnit = (typeof TIME_UNITS)[number][0];

export function scaleBytes(bytes: number): { value: number; digits: number; unit: string } {
    let value = bytes;
    let step = 0;
    for (; value >= 1024 && step < SIZE_UNITS.length - 1; step++) value /= 1024;
    return { value, digits: step > 0 && value < 100 ? 1 : 0, unit: SIZE_UNITS[step] };
}

/** Returns the largest unit that fits, and the next smaller one. */
export function splitDuration(seconds: number): [number, TimeUnit][] {
    let rest = Math.max(0, Math.floor(seconds));
    const first = TIME_UNITS.findIndex(([, length]) => rest >= length || length === 1);
    return TIME_UNITS.slice(first, first + 2).map(([unit, length]) => {
        const count = Math.floor(rest / length);
        rest -= count * length;
        return [count, unit];
    });
}

/** Returns a share from 0 to 1; 0 where the total is unknown. */
export function share(used: number, total: number): number {
    return total > 0 ? Math.min(1, Math.max(0, used / total)) : 0;
}
