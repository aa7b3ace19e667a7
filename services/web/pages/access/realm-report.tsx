// Asks the server what a realm's directory holds, and shows what a synchronisation would change.
import { useState } from 'preact/hooks';
import { request } from '../../app/api';
import type { Values } from '../../core/schema';
import type { Api } from '../../gen/api';
import { Button } from '../../ui/button';
import { Note } from '../../ui/note';
import { Failure, Table } from '../../ui/parts';
import { t } from '../../texts/realms';

export type Report = Api['POST /access/domains/{realm}/sync-preview']['out'];
type Change = NonNullable<Report['changes']>[number];

const ROWS_SHOWN = 20;
const WORST_FIRST = ['remove', 'revoke', 'disable', 'skip', 'update', 'add'];

export function ReportView({ report }: { report: Report }) {
    const { changes = [], incomplete, ...counts } = report;
    const rank = (change: Change) => WORST_FIRST.indexOf(change.action ?? '');
    const rows = [...changes].sort((a, b) => rank(a) - rank(b)).slice(0, ROWS_SHOWN);
    const columns = [
        { title: t('change'), cell: (row: Change) => t.known(row.action ?? '') },
        { title: t('kind'), cell: (row: Change) => t.known(row.type ?? '') },
        { title: t('name'), cell: (row: Change) => row.id },
    ];
    return (
        <div class="stack">
            <p>{t('counts', counts)}</p>
            {incomplete && <Note text={incomplete} />}
            <Table label={t('preview')} columns={columns} rows={rows} empty={t('noChanges')} />
            {changes.length > ROWS_SHOWN && <p class="muted">{t('firstRows', { count: ROWS_SHOWN })}</p>}
        </div>
    );
}

/** The result disappears when the form changes, because it no longer applies. */
export function ConnectionTest({ params, isProvider }: { params: Values; isProvider: boolean }) {
    const key = JSON.stringify(params);
    const [result, setResult] = useState<{ key: string; report?: Report; error?: unknown }>();
    const run = async () => {
        setResult({ key });
        const sent = { realm: 'unnamed', ...params };
        await request<Report>('POST /access/domains/{realm}/test', sent).then(
            (report) => setResult({ key, report }),
            (error) => setResult({ key, error }),
        );
    };
    const shown = result?.key === key ? result : undefined;
    return (
        <div class="stack" aria-live="polite">
            <div class="row">
                <Button icon="plug" busy={shown && !shown.report && !shown.error} onClick={run}>
                    {t('test')}
                </Button>
            </div>
            {Boolean(shown?.error) && <Failure error={shown?.error} />}
            {shown?.report &&
                (isProvider ? <p>{t('providerAnswers')}</p> : <ReportView report={shown.report} />)}
        </div>
    );
}
