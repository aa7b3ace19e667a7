// The audit log: who did what, and from where.
import { useEffect, useState } from 'preact/hooks';
import { requestAnswer } from '../../app/api';
import { query, setQuery } from '../../app/router';
import { useLoad } from '../../app/use-api';
import { Filter } from '../../forms/section';
import type { Api } from '../../gen/api';
import { Button } from '../../ui/button';
import { Note } from '../../ui/note';
import { Card, Loaded, Table, type Column } from '../../ui/parts';
import { t } from '../../texts/audit-log';
import { t as common } from '../../texts/common';
import { formatTime } from '../../words/format';

type Entry = Api['GET /access/audit']['out'][number];

const PAGE_ENTRIES = 200;
const TYPING_MS = 300;

function columns(rows: Entry[]): Column<Entry>[] {
    const isGood = (entry: Entry) => entry.result === 'ok' || entry.result === 'challenged';
    return [
        { title: t('time'), cell: (entry) => formatTime(entry.time ?? 0) },
        { title: common('user'), cell: (entry) => entry.user },
        ...(rows.some(({ person }) => person)
            ? [{ title: t('person'), cell: (entry: Entry) => entry.person }]
            : []),
        { title: t('address'), cell: (entry) => entry.address, minor: true },
        {
            title: common('node'),
            cell: (entry) => `${entry.node} · ${t.known(entry.via ?? '')}`,
            minor: true,
        },
        {
            title: t('action'),
            cell: (entry) => (
                <>
                    {entry.action?.split(/(?=\/)/).map((part) => [<wbr />, part])}{' '}
                    <code class="muted">{entry.details}</code>
                </>
            ),
        },
        {
            title: t('result'),
            cell: (entry) => (
                <span class={isGood(entry) ? undefined : 'warn'}>{t.known(entry.result ?? '')}</span>
            ),
        },
    ];
}

export default function AuditLog() {
    const typed = query.value.get('q') ?? '';
    const until = Number(query.value.get('until')) || undefined;
    const [search, setSearch] = useState(typed);
    useEffect(() => {
        const timer = setTimeout(() => setSearch(typed), TYPING_MS);
        return () => clearTimeout(timer);
    }, [typed]);
    const params = { limit: PAGE_ENTRIES, search: search || undefined, until };
    const log = useLoad(JSON.stringify(params), () => requestAnswer<Entry[]>('GET /access/audit', params));
    const oldest = log.data?.data.length === PAGE_ENTRIES ? log.data.data.at(-1)?.time : undefined;
    const showOlder = (time: number) => setQuery({ until: String(time === until ? time - 1 : time) });
    return (
        <div class="page">
            <div class="row">
                <Filter />
                {oldest && <Button onClick={() => showOlder(oldest)}>{t('older')}</Button>}
                <Button
                    icon="restart"
                    onClick={() => (until ? setQuery({ until: undefined }) : log.reload())}
                >
                    {t('newest')}
                </Button>
            </div>
            {log.data?.warnings?.map((text) => (
                <Note text={text} />
            ))}
            <Card>
                <Loaded from={log}>
                    {({ data: rows }) => (
                        <Table label={t('title')} columns={columns(rows)} rows={rows} empty={t('empty')} />
                    )}
                </Loaded>
            </Card>
        </div>
    );
}
