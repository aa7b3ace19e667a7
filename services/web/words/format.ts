// Numbers, sizes and times in the user's language.
import { scaleBytes, splitDuration } from '../core/units';
import { t } from '../texts/common';
import { language } from './words';

const numberFormats = new Map<string, Intl.NumberFormat>();

export function formatNumber(value: number, digits = 0): string {
    const key = language.value + digits;
    if (!numberFormats.has(key)) {
        const options = { minimumFractionDigits: digits, maximumFractionDigits: digits };
        numberFormats.set(key, new Intl.NumberFormat(language.value, options));
    }
    return numberFormats.get(key)!.format(value);
}

/** Formats a share from 0 to 1. */
export function formatPercent(share: number, digits = 0): string {
    return `${formatNumber(share * 100, digits)} %`;
}

export function formatBytes(bytes: number): string {
    const { value, digits, unit } = scaleBytes(bytes);
    return `${formatNumber(value, digits)} ${unit}`;
}

export function formatDuration(seconds: number): string {
    return splitDuration(seconds)
        .filter(([count], index) => count > 0 || index === 0)
        .map(([count, unit]) => t(unit, { count }))
        .join(' ');
}

/** Formats seconds since 1970. Today's times have no date. */
export function formatTime(seconds: number): string {
    const time = new Date(seconds * 1000);
    const dateStyle = time.toDateString() === new Date().toDateString() ? undefined : 'medium';
    return time.toLocaleString(language.value, { dateStyle, timeStyle: 'medium', hourCycle: 'h23' });
}

/** Formats how long ago a time in seconds since 1970 was, such as "3 d ago". */
export function formatAge(seconds: number): string {
    const [[count, unit]] = splitDuration(Math.max(60, Date.now() / 1000 - seconds));
    return t('ago', { time: t(unit, { count }) });
}
