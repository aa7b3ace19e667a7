// One chart with its legend. The legend shows the newest values, or those under the pointer.
import { useEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';
import { systemIsDark, theme } from '../app/settings';
import { formatTime } from '../words/format';
import { t } from '../texts/metrics';
import { language } from '../words/words';
import { valuesOf, type Chart, type Row, type Unit } from './charts';

const HEIGHT = 150;
const DAY_S = 86_400;
/** The lines also differ in their dashes, for readers who cannot tell the colours apart. */
const LINES = [
    { color: '--fill', dash: [] },
    { color: '--fill2', dash: [6, 3] },
    { color: '--warn', dash: [2, 3] },
];

/** A canvas does not understand var() and light-dark(). */
function resolveColor(parent: HTMLElement, variable: string): string {
    const probe = parent.appendChild(document.createElement('i'));
    probe.style.color = `var(${variable})`;
    const { color } = getComputedStyle(probe);
    probe.remove();
    return color;
}

/** Returns up to five round values from 0 to just above the highest. */
function marksOf(highest: number, { least, base }: Unit): number[] {
    const top = Math.max(highest, least);
    const power = base ** Math.floor(Math.log(top / 4) / Math.log(base));
    const step = ([1, 2, 5].find((factor) => factor * power * 4 >= top) ?? 10) * power;
    return Array.from({ length: Math.ceil(top / step) + 1 }, (_, index) => index * step);
}

function formatMark(seconds: number, spanS: number): string {
    const parts: Intl.DateTimeFormatOptions =
        spanS > 2 * DAY_S
            ? { month: 'short', day: 'numeric' }
            : { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' };
    return new Date(seconds * 1000).toLocaleString(language.value, parts);
}

function draw(parent: HTMLElement, chart: Chart, rows: Row[], onPoint: (index: number | null) => void) {
    const marks = marksOf(
        Math.max(...chart.series.flatMap(([figure]) => valuesOf(rows, figure))),
        chart.unit,
    );
    const spanS = rows[rows.length - 1].time - rows[0].time;
    const axis = { stroke: resolveColor(parent, '--muted'), ticks: { show: false }, font: '12px system-ui' };
    const series = chart.series.map(([figure], index): uPlot.Series => {
        const stroke = resolveColor(parent, LINES[index].color);
        const fill = index === 0 ? stroke.replace('rgb(', 'rgba(').replace(')', ', 0.14)') : undefined;
        const points = { show: valuesOf(rows, figure).length < 4, size: 5, fill: stroke };
        return { stroke, fill, width: 1.6, dash: LINES[index].dash, points };
    });
    const options: uPlot.Options = {
        width: parent.clientWidth,
        height: HEIGHT,
        padding: [10, 18, 0, 0],
        legend: { show: false },
        cursor: { y: false, drag: { x: false }, points: { show: false } },
        scales: { y: { range: [0, marks[marks.length - 1]] } },
        axes: [
            {
                ...axis,
                size: 26,
                space: 70,
                grid: { show: false },
                values: (_, times) => times.map((time) => formatMark(time, spanS)),
            },
            {
                ...axis,
                size: 76,
                grid: { stroke: resolveColor(parent, '--line'), width: 1 },
                splits: marks,
                values: (_, values) => values.map(chart.unit.format),
            },
        ],
        series: [{}, ...series],
        hooks: { setCursor: [(plot) => onPoint(plot.cursor.idx ?? null)] },
    };
    const columns = chart.series.map(([figure]) => rows.map((row) => row[figure] ?? null));
    return new uPlot(options, [rows.map((row) => row.time), ...columns], parent);
}

/** The text that a screen reader gets instead of the picture. */
function describe({ series, unit }: Chart, rows: Row[]): string {
    return series
        .flatMap(([figure, name]) => {
            const values = valuesOf(rows, figure);
            if (!values.length) return [];
            const average = unit.format(values.reduce((sum, value) => sum + value) / values.length);
            return t('described', { name, average, highest: unit.format(Math.max(...values)) });
        })
        .join('. ');
}

/** The rows must have at least one value for the chart. */
export function Plot({ chart, rows }: { chart: Chart; rows: Row[] }) {
    const box = useRef<HTMLDivElement>(null);
    const [pointed, setPointed] = useState<number | null>(null);
    useEffect(() => {
        const parent = box.current!;
        const plot = draw(parent, chart, rows, setPointed);
        let frame = 0;
        const observer = new ResizeObserver(() => {
            cancelAnimationFrame(frame);
            frame = requestAnimationFrame(() => plot.setSize({ width: parent.clientWidth, height: HEIGHT }));
        });
        observer.observe(parent);
        return () => {
            cancelAnimationFrame(frame);
            observer.disconnect();
            plot.destroy();
        };
    }, [rows, language.value, theme.value, systemIsDark.value]);
    const known = rows.filter((row) => chart.series.some(([figure]) => row[figure] !== undefined));
    const shown = (pointed === null ? undefined : rows[pointed]) ?? known[known.length - 1];
    return (
        <figure class="chart">
            <figcaption>
                <h3>{chart.title}</h3>
                <span class="muted">{formatTime(shown.time)}</span>
            </figcaption>
            <div class="plot" ref={box} role="img" aria-label={describe(chart, rows)} />
            <ul class="legend">
                {chart.series.map(([figure, label]) => (
                    <li key={figure}>
                        {label} <b>{shown[figure] === undefined ? '–' : chart.unit.format(shown[figure])}</b>
                    </li>
                ))}
            </ul>
        </figure>
    );
}
