// The side panel that prunes a storage. It shows what a retention removes before it removes anything.
import { useState } from 'preact/hooks';
import { request } from '../../app/api';
import { toText, type Values } from '../../core/schema';
import { runChange, type Row } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel } from '../../forms/panel';
import { Button } from '../../ui/button';
import { confirm } from '../../ui/dialog';
import { previewed } from '../../ui/preview';
import { t as jobs } from '../../texts/backup-jobs';
import { t } from '../../texts/backups';

const PRUNE = '/nodes/{node}/storage/{storage}/prunebackups';

function Preview({ rows, params }: { rows: Row[]; params: Values }) {
    const removed = rows.filter((row) => row.mark === 'remove').map((row) => toText(row.volid));
    const count = removed.length;
    const prune = async () => {
        const loss = previewed({
            calls: [(more) => request(`DELETE ${PRUNE}`, { ...params, ...more })],
            name: params.storage,
        });
        if (!(await confirm({ title: t('pruneQuestion', { count }), verb: t('prune'), ...loss }))) return;
        closePanel();
        await runChange(t('prune'), request(`DELETE ${PRUNE}`, params));
    };
    if (count === 0) return <p>{t('pruneNothing')}</p>;
    return (
        <>
            <p>{t('pruneCount', { count, total: rows.length })}</p>
            <pre>{removed.join('\n')}</pre>
            <Button icon="trash" onClick={prune}>
                {t('prune')}
            </Button>
        </>
    );
}

export function PrunePanel({ node, storage }: { node: string; storage: string }) {
    const [sent, setSent] = useState<Values>({});
    const send = (params: Values) => {
        setSent(params);
        return request(`GET ${PRUNE}`, params);
    };
    return (
        <FormPanel
            title={t('prune')}
            verb={t('preview')}
            method={`GET ${PRUNE}`}
            fixed={{ node, storage }}
            first={['prune-backups', 'vmid', 'former']}
            effective={{ 'prune-backups': jobs('retentionOfStorage'), vmid: jobs('allGuests') }}
            labels={{ vmid: t('guest') }}
            send={send}
            result={(rows) => <Preview rows={rows as Row[]} params={sent} />}
            onClose={closePanel}
        />
    );
}
