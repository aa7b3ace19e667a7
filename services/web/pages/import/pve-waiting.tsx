// The last step of an import from Proxmox VE: the confirmation that the source is off.
import { useState } from 'preact/hooks';
import { call, request } from '../../app/api';
import { waitForTask } from '../../app/tasks';
import type { Params } from '../../core/request';
import { runChange } from '../../forms/data';
import type { Api } from '../../gen/api';
import { Button } from '../../ui/button';
import { confirm } from '../../ui/dialog';
import { Card } from '../../ui/parts';
import { formatNumber } from '../../words/format';
import { t } from '../../texts/pve-import';
import { t as tasks } from '../../texts/tasks';
import { change } from '../firewall/firewall-guard';
import { plan } from './pve-run';

export type ImportStatus = Api['GET /cluster/import/pve']['out'];

const HELD = ['guests', 'storages', 'ha', 'jobs', 'firewall', 'sdn'] as const;

async function runToEnd(method: string, params: Params): Promise<unknown> {
    const upid = await request(method, params);
    await waitForTask(upid);
    return upid;
}

export function WaitingCard({ status }: { status: ImportStatus }) {
    const [busy, setBusy] = useState(false);
    const run = async (label: string, work: Promise<unknown>) => {
        setBusy(true);
        if (await runChange(label, work)) plan.value = undefined; // it has counted on the waiting objects
        setBusy(false);
    };
    const release = async () => {
        if (!(await confirm({ title: t('waiting'), text: t('confirmRisk'), verb: t('sourceIsOff') }))) return;
        await run(tasks('pveconfirm'), change('POST /cluster/import/pve/confirm', {}, runToEnd));
    };
    const cancel = async () => {
        const question = { title: t('cancelQuestion'), text: t('cancelText'), verb: t('cancelVerb') };
        if (!(await confirm({ ...question, kept: [t('keptDisks'), t('keptRest')] }))) return;
        await run(t('cancel'), call('DELETE /cluster/import/pve', {}));
    };
    return (
        <Card title={t('waiting')}>
            <p>{t('waitingWhy')}</p>
            <ul>
                {HELD.filter((kind) => status[kind]).map((kind) => (
                    <li key={kind}>{t(`waiting-${kind}`, { count: formatNumber(status[kind]!) })}</li>
                ))}
            </ul>
            <div class="row">
                <Button kind="main" busy={busy} onClick={release}>
                    {t('sourceIsOff')}
                </Button>
                <Button busy={busy} onClick={cancel}>
                    {t('cancel')}
                </Button>
            </div>
        </Card>
    );
}
