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

/** The unit of each input that takes a size, as a power of 1,024. */
const SIZE_INPUTS: Record<string, number> = {
    memory: 2,
    balloon: 2,
    swap: 2,
    'max-memory': 2,
    'disk-size': 3,
    growth: 3,
    'max-disk': 3,
};

export const takesSize = (name: string) => Object.hasOwn(SIZE_INPUTS, name);

/** Converts a size such as "2G" or "512 MiB" to the unit of its input. Any other text stays as it is. */
export function inOwnUnit(name: string, text: string): string {
    const [, figure, unit] = /^(?:current=)?\s*(\d+(?:\.\d+)?)\s*([MGT])(?:i?B)?\s*$/i.exec(text) ?? [];
    if (!unit || !takesSize(name)) return text;
    const size = Number(figure) * 1024 ** ('MGT'.indexOf(unit.toUpperCase()) + 2 - SIZE_INPUTS[name]);
    return String(SIZE_INPUTS[name] === 2 ? Math.round(size) : size);
}

/** Returns a share from 0 to 1; 0 where the total is unknown. */
export function share(used: number, total: number): number {
    return total > 0 ? Math.min(1, Math.max(0, used / total)) : 0;
}
