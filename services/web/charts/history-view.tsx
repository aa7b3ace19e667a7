// A card with the charts of one node, guest or storage, and the choice of the period.
import { stored } from '../app/settings';
import { useApi } from '../app/use-api';
import { Card, Loaded } from '../ui/parts';
import { t } from '../texts/metrics';
import { chartsOf, valuesOf, type Kind, type Row } from './charts';
import './charts.css';
import { Plot } from './plot';

const TIMEFRAMES = ['hour', 'day', 'week', 'month', 'year'] as const;
const REFRESH_MS = 30_000;
const METHODS: Record<Kind, string> = {
    node: 'GET /nodes/{node}/rrddata',
    qemu: 'GET /nodes/{node}/qemu/{vmid}/rrddata',
    lxc: 'GET /nodes/{node}/lxc/{vmid}/rrddata',
    storage: 'GET /nodes/{node}/storage/{storage}/rrddata',
};
const timeframe = stored<string>('timeframe', 'hour');
const peaks = stored('peaks', false);

function Choices() {
    return (
        <div class="chart-choices">
            <label class="check">
                <input type="checkbox" checked={peaks.value} onChange={() => (peaks.value = !peaks.value)} />
                {t('peaks')}
            </label>
            <select
                name="timeframe"
                aria-label={t('timeframe')}
                value={timeframe.value}
                onChange={(event) => (timeframe.value = event.currentTarget.value)}
            >
                {TIMEFRAMES.map((name) => (
                    <option key={name} value={name}>
                        {t(name)}
                    </option>
                ))}
            </select>
        </div>
    );
}

function Charts({ kind, rows }: { kind: Kind; rows: Row[] }) {
    const charts = chartsOf(kind, rows).filter(({ series }) => valuesOf(rows, series[0][0]).length > 0);
    if (!charts.length) return <p class="muted">{t('noData')}</p>;
    return (
        <div class="charts">
            {charts.map((chart) => (
                <Plot key={chart.series[0][0]} chart={chart} rows={rows} />
            ))}
        </div>
    );
}

/** of: the parameters that name the object, such as { node, vmid }. */
export default function HistoryView({ kind, of }: { kind: Kind; of: Record<string, string | number> }) {
    const params = { ...of, timeframe: timeframe.value, cf: peaks.value ? 'MAX' : 'AVERAGE' };
    const history = useApi<Row[]>(METHODS[kind], params, REFRESH_MS);
    return (
        <Card title={t('history')} action={<Choices />}>
            <Loaded from={history}>{(rows) => <Charts kind={kind} rows={rows} />}</Loaded>
        </Card>
    );
}
