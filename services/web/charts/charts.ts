// The charts of each kind of object, and the figures of rrddata that they show.
import { formatBytes, formatNumber, formatPercent } from '../words/format';
import { t } from '../texts/metrics';

export type Kind = 'node' | 'qemu' | 'lxc' | 'storage';
export type Row = { time: number } & Partial<Record<string, number>>;

export interface Unit {
    format: (value: number) => string;
    /** The axis reaches at least this value, so that noise stays flat. */
    least: number;
    /** The steps of the axis are powers of this base, times a small factor. */
    base: 2 | 10;
}

export interface Chart {
    title: string;
    unit: Unit;
    series: [figure: string, label: string][];
}

const share: Unit = { format: (value) => formatPercent(value, 1), least: 0.04, base: 10 };
const percent: Unit = { format: (value) => formatPercent(value / 100, 1), least: 4, base: 10 };
const bytes: Unit = { format: formatBytes, least: 1024, base: 2 };
const rate: Unit = { format: (value) => `${formatBytes(value)}/s`, least: 1024, base: 2 };
const plain: Unit = { format: (value) => formatNumber(value, 2), least: 1, base: 10 };

/** A VM that does not report its use has the node's figure in `mem` too. */
function guestMemory(kind: Kind, rows: Row[]): Chart['series'] {
    const onNode: Chart['series'] = [['memhost', t('onNode')]];
    if (kind !== 'qemu' || valuesOf(rows, 'memhost').length === 0) return [['mem', t('used')]];
    return rows.every(({ mem, memhost }) => mem === memhost) ? onNode : [['mem', t('used')], ...onNode];
}

// prettier-ignore
export function chartsOf(kind: Kind, rows: Row[]): Chart[] {
    if (kind === 'storage') return [{ title: t('space'), unit: bytes, series: [['used', t('used')], ['total', t('total')]] }];
    const network: Chart = { title: t('network'), unit: rate, series: [['netin', t('received')], ['netout', t('sent')]] };
    const pressure: Chart = {
        title: t('pressure'),
        unit: percent,
        series: [['pressurecpusome', t('cpu')], ['pressureiosome', t('diskIo')], ['pressurememorysome', t('memory')]],
    };
    if (kind === 'node') {
        return [
            { title: t('cpu'), unit: share, series: [['cpu', t('used')], ['iowait', t('ioWait')]] },
            { title: t('memory'), unit: bytes, series: [['memused', t('used')], ['memtotal', t('total')]] },
            network,
            { title: t('load'), unit: plain, series: [['loadavg', t('load')]] },
            pressure,
        ];
    }
    return [
        { title: t('cpu'), unit: share, series: [['cpu', t('used')]] },
        { title: t('memory'), unit: bytes, series: [...guestMemory(kind, rows), ['maxmem', t('total')]] },
        network,
        { title: t('diskIo'), unit: rate, series: [['diskread', t('read')], ['diskwrite', t('written')]] },
        pressure,
    ];
}

export function valuesOf(rows: Row[], figure: string): number[] {
    return rows.flatMap((row) => row[figure] ?? []);
}
