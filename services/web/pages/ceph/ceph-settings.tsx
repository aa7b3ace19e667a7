// The flags, placement rules, configuration and log of Ceph.
import { request } from '../../app/api';
import { may } from '../../app/rights';
import { query } from '../../app/router';
import { toText } from '../../core/schema';
import { runChange, useFresh, useFreshApi, type Row } from '../../forms/data';
import { Section } from '../../forms/section';
import { SubtabLinks } from '../../forms/subtabs';
import { confirm } from '../../ui/dialog';
import { Card, Loaded } from '../../ui/parts';
import { t } from '../../texts/ceph';
import { CEPH, LIVE_MS, anyNode } from './ceph-shared';

const DATABASE = `${CEPH}/cfg/db`;
const LOG_LINES = 200;

async function setFlag(flag: string, isSet: boolean): Promise<void> {
    const question = { title: t('pauseQuestion'), verb: t('stop'), lost: [t('pauseLoss')] };
    if (flag === 'pause' && isSet && !(await confirm(question))) return;
    await runChange(flag, request('PUT /cluster/ceph/flags/{flag}', { flag, value: Number(isSet) }));
}

function Flags() {
    const toggle = (flag: Row) => (event: Event) => {
        event.preventDefault(); // the box shows what Ceph reports
        void setFlag(toText(flag.name), !flag.value);
    };
    return (
        <div class="page">
            <Card title={t('flags')}>
                <Loaded from={useFreshApi<Row[]>('GET /cluster/ceph/flags')}>
                    {(flags) => (
                        <div class="stack">
                            {flags.map((flag) => (
                                <label class="check" key={toText(flag.name)}>
                                    <input
                                        type="checkbox"
                                        checked={!!flag.value}
                                        disabled={!may('PUT /cluster/ceph/flags/{flag}')}
                                        onClick={toggle(flag)}
                                    />
                                    <span>
                                        {toText(flag.description)}{' '}
                                        <span class="muted">{toText(flag.name)}</span>
                                    </span>
                                </label>
                            ))}
                        </div>
                    )}
                </Loaded>
            </Card>
        </div>
    );
}

function Rules() {
    return (
        <Section
            thing="rule"
            title={t('rules')}
            api={`${CEPH}/rules`}
            id="name"
            params={{ node: anyNode() }}
            columns={[
                'name',
                { title: t('failureDomain'), cell: (row) => toText(row['failure-domain']) },
                { title: t('deviceClass'), cell: (row) => toText(row['device-class']), minor: true },
            ]}
            add={{
                labels: { 'failure-domain': t('failureDomain'), 'device-class': t('deviceClass') },
                suggestions: {
                    'failure-domain': ['host', 'osd', 'rack'],
                    'device-class': ['hdd', 'ssd', 'nvme'],
                },
            }}
        />
    );
}

function Database() {
    const node = anyNode();
    const addressOf = (row: Row) => ({ node, section: toText(row.who), name: toText(row.name) });
    const read = async () =>
        (await request<Row[]>(`GET ${DATABASE}`, { node })).map((row) => {
            const who = [row.section, row.mask].filter(Boolean).join('/');
            return { ...row, who, id: `${who} ${toText(row.name)}` };
        });
    return (
        <Section
            thing="setting"
            title={t('database')}
            api={DATABASE}
            id="id"
            params={{ node }}
            read={read}
            columns={[
                'name',
                { title: t('section'), cell: (row) => toText(row.who) },
                { title: t('value'), cell: (row) => toText(row.value) },
            ]}
            add={{
                method: `PUT ${DATABASE}`,
                labels: { section: t('section'), value: t('value') },
                suggestions: { section: ['global', 'mon', 'mgr', 'osd', 'mds', 'client'] },
            }}
            edit={(row) => ({
                method: `PUT ${DATABASE}`,
                fixed: addressOf(row),
                labels: { value: t('value') },
            })}
            remove={(row) => ({
                call: () => request(`PUT ${DATABASE}`, addressOf(row)),
                calls: [`PUT ${DATABASE}`, addressOf(row)],
            })}
        />
    );
}

function Text({ title, text }: { title: string; text: ReturnType<typeof useFresh<string>> }) {
    return (
        <div class="page">
            <Card title={title}>
                <Loaded from={text}>{(content) => <pre class="ceph-text">{content}</pre>}</Loaded>
            </Card>
        </div>
    );
}

const VIEWS = {
    flags: Flags,
    rules: Rules,
    database: Database,
    file: () => <Text title={t('file')} text={useFreshApi(`GET ${CEPH}/cfg/raw`, { node: anyNode() })} />,
    crush: () => <Text title={t('crush')} text={useFreshApi(`GET ${CEPH}/crush`, { node: anyNode() })} />,
};

export function Settings() {
    const names = Object.keys(VIEWS) as (keyof typeof VIEWS)[];
    const current = names.find((name) => name === query.value.get('view')) ?? 'flags';
    const addressOf = (name: string) => `/ceph/settings?view=${name}`;
    const View = VIEWS[current];
    return (
        <>
            <SubtabLinks
                label={t('settings')}
                links={names.map((name) => ({ href: addressOf(name), title: t(name) }))}
                current={addressOf(current)}
            />
            <View key={current} />
        </>
    );
}

/** The newest line comes first. */
export function Log() {
    const read = async () => {
        const lines = await request<Row[]>(`GET ${CEPH}/log`, { node: anyNode(), limit: 0 });
        return lines
            .slice(-LOG_LINES)
            .reverse()
            .map((line) => toText(line.t))
            .join('\n');
    };
    return <Text title={t('log')} text={useFresh('log of Ceph', read, 10 * LIVE_MS)} />;
}
