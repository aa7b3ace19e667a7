// The InfluxDB and Graphite servers to which the nodes send their figures.
import type { Values } from '../core/schema';
import type { Row } from '../forms/data';
import { labelOf } from '../forms/schema';
import { Section } from '../forms/section';
import { formatTime } from '../words/format';
import { t } from '../texts/metrics';
import { SettingsTabs } from './settings-tabs';

const GRAPHITE = ['proto', 'path'];
const INFLUX = ['influxdbproto', 'organization', 'bucket', 'token'];
const INFLUX_MORE = ['api-path-prefix', 'max-body-size', 'verify-certificate'];
const OF_HTTP = [...INFLUX.slice(1), ...INFLUX_MORE];

function absentFor({ type, influxdbproto = '' }: Values): string[] {
    if (type === 'graphite') return [...INFLUX, ...INFLUX_MORE];
    return [...GRAPHITE, ...(influxdbproto.startsWith('http') ? ['mtu'] : OF_HTTP)];
}

function usualPort({ type, influxdbproto = '' }: Values): string {
    return type === 'graphite' ? '2003' : influxdbproto.startsWith('http') ? '8086' : '8089';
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
                first={['id', 'type', 'server', 'port', ...INFLUX, ...GRAPHITE, 'disable']}
                needs={['/', 'Sys.Modify']}
                empty={t('noServers')}
                add={{
                    initial: (values) => ({ type: 'influxdb', port: usualPort(values) }),
                    choices: { type: ['influxdb', 'graphite'] },
                    labels: { id: labelOf('name') },
                    help: { id: '' },
                    absent: absentFor,
                }}
                edit={() => ({ absent: absentFor })}
            />
        </>
    );
}
