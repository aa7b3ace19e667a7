// The notifications that the nodes have sent, or still try to send.
import { call } from '../../app/api';
import { resourcesOf } from '../../app/resources';
import { lacks } from '../../app/rights';
import { saySentence } from '../../app/sentences';
import { runChange, useFresh } from '../../forms/data';
import { Note } from '../../ui/note';
import { Loaded, Table } from '../../ui/parts';
import { t } from '../../texts/notifications';
import { formatTime } from '../../words/format';

const STATE_TONES: Record<string, string> = { sent: 'ok', waiting: 'warn', dropped: 'bad' };

/** A node that does not answer must not hide the others. */
async function readDeliveries() {
    const nodes = resourcesOf('node').map(({ node }) => node);
    const lists = await Promise.all(
        nodes.map((node) => call('GET /nodes/{node}/notifications', { node }).catch(() => undefined)),
    );
    const rows = nodes.flatMap((node, index) => (lists[index] ?? []).map((row) => ({ ...row, node })));
    return {
        rows: rows.sort((a, b) => (b.time ?? 0) - (a.time ?? 0)).slice(0, 200),
        silent: nodes.filter((_, index) => !lists[index]),
    };
}

export default function Deliveries() {
    const all = useFresh(`deliveries ${resourcesOf('node').length}`, readDeliveries, 5000);
    const stuck = [
        ...new Set(
            all.data?.rows.filter(({ state, error }) => state === 'waiting' && error).map(({ node }) => node),
        ),
    ];
    const retry = () =>
        stuck.forEach(
            (node) =>
                void runChange(
                    `${t('retry')} · ${node}`,
                    call('POST /nodes/{node}/notifications/retry', { node }),
                ),
        );
    return (
        <div class="page">
            {stuck.length > 0 && (
                <Note
                    text={t('stuck')}
                    cure={{
                        label: t('retry'),
                        run: retry,
                        refusal: lacks('POST /nodes/{node}/notifications/retry'),
                    }}
                />
            )}
            <Loaded from={all}>
                {({ rows, silent }) => (
                    <div class="card section-list">
                        {silent.length > 0 && <Note text={t('silent', { nodes: silent.join(', ') })} />}
                        <Table
                            label={t('deliveries')}
                            rows={rows}
                            empty={t('noDeliveries')}
                            columns={[
                                { title: t('time'), cell: ({ time = 0 }) => formatTime(time) },
                                { title: t('title'), cell: ({ title = '' }) => saySentence(title) },
                                { title: t('node'), cell: ({ node }) => node, minor: true },
                                { title: t('target'), cell: ({ target }) => target },
                                {
                                    title: t('state'),
                                    cell: ({ state = '', error }) => (
                                        <span class={STATE_TONES[state]}>
                                            {[t.known(state), error].filter(Boolean).join(': ')}
                                        </span>
                                    ),
                                },
                            ]}
                        />
                    </div>
                )}
            </Loaded>
        </div>
    );
}
