// The InfluxDB, Graphite and OpenTelemetry servers to which the nodes send their figures.
import { toBase64 } from '../../core/base64';
import type { Values } from '../../core/schema';
import type { Row } from '../../forms/data';
import { labelOf } from '../../forms/schema';
import { Section } from '../../forms/section';
import { formatTime } from '../../words/format';
import { t } from '../../texts/metrics';
import { SettingsTabs } from './settings-tabs';

const GRAPHITE = ['proto', 'path'];
const INFLUX = ['influxdbproto', 'organization', 'bucket', 'token'];
const INFLUX_MORE = ['api-path-prefix', 'max-body-size', 'verify-certificate'];
const OF_HTTP = [...INFLUX.slice(1), ...INFLUX_MORE];

const OTEL = ['otel-protocol', 'otel-path', 'otel-headers'];
const OTEL_MORE = ['compression', 'max-body-size', 'resource-attributes', 'timeout', 'verify-ssl'].map(
    (name) => `otel-${name}`,
);
const ATTRIBUTES = 'otel-resource-attributes';

function absentFor({ type, influxdbproto = '' }: Values): string[] {
    if (type === 'opentelemetry') return [...GRAPHITE, ...INFLUX, ...INFLUX_MORE, 'mtu', 'timeout'];
    const others = [...OTEL, ...OTEL_MORE];
    if (type === 'graphite') return [...others, ...INFLUX, ...INFLUX_MORE];
    return [...others, ...GRAPHITE, ...(influxdbproto.startsWith('http') ? ['mtu'] : OF_HTTP)];
}

function usualPort({ type, influxdbproto = '' }: Values): string {
    if (type === 'opentelemetry') return '4318';
    return type === 'graphite' ? '2003' : influxdbproto.startsWith('http') ? '8086' : '8089';
}

/** The API takes JSON in base64. The form takes that too, and plain JSON. */
function encodeObjects(values: Values): Values {
    const plain = ['otel-headers', ATTRIBUTES].filter((name) => values[name]?.trimStart().startsWith('{'));
    return { ...values, ...Object.fromEntries(plain.map((name) => [name, toBase64(values[name])])) };
}

function State({ row }: { row: Row }) {
    if (row.disable) return <span class="muted">{t('disabled')}</span>;
    if (row.error) return <span class="bad">{String(row.error)}</span>;
    const sent = Number(row['last-sent'] ?? 0);
    return (
        <span class={sent ? 'ok' : 'muted'}>
            {sent ? t('lastSent', { time: formatTime(sent) }) : t('waiting')}
        </span>
    );
}

export default function MetricServers() {
    const help = { 'otel-headers': t('headersHelp'), [ATTRIBUTES]: t('attributesHelp') };
    return (
        <>
            <SettingsTabs current="/settings/metrics" />
            <Section
                thing="metricServer"
                title={t('servers')}
                api="/cluster/metrics/server"
                id="id"
                columns={[
                    'id',
                    'type',
                    'server',
                    'port',
                    { title: t('state'), cell: (row) => <State row={row} /> },
                ]}
                first={['id', 'type', 'server', 'port', ...INFLUX, ...GRAPHITE, ...OTEL, 'disable']}
                empty={t('noServers')}
                add={{
                    initial: (values) => ({ type: 'influxdb', port: usualPort(values) }),
                    choices: { type: ['influxdb', 'graphite', 'opentelemetry'] },
                    labels: { id: labelOf('name') },
                    help: { id: '', ...help },
                    absent: absentFor,
                    toRequest: encodeObjects,
                }}
                edit={() => ({ help, absent: absentFor, toRequest: encodeObjects })}
            />
        </>
    );
}
