// Starts an upgrade of one node or of all, and shows its steps.
import { call } from '../../app/api';
import { resourcesOf } from '../../app/resources';
import { lacks, may } from '../../app/rights';
import { placeOfTask } from '../../core/task';
import { runChange, useFresh } from '../../forms/data';
import { Button } from '../../ui/button';
import { ask } from '../../ui/dialog';
import { Note } from '../../ui/note';
import { Card, Table } from '../../ui/parts';
import { t } from '../../texts/system';

const STEPS = ['waiting', 'check', 'empty', 'install', 'restart', 'return', 'done'];

export function RestartField() {
    return (
        <label class="field">
            {t('restart')}
            <select name="restart">
                {(['always', 'manual', 'never'] as const).map((mode) => (
                    <option value={mode}>{t(mode)}</option>
                ))}
            </select>
        </label>
    );
}

async function begin(node: string): Promise<void> {
    const fields = (
        <>
            {resourcesOf('node').length > 1 && (
                <label class="check">
                    <input type="checkbox" name="all" />
                    {t('allNodes')}
                </label>
            )}
            <RestartField />
        </>
    );
    const title = `${t('upgrade')} · ${node}`;
    const form = await ask({ title, text: t('upgradeText'), verb: t('upgrade'), fields });
    const restart = form?.get('restart') as 'always';
    if (form)
        await runChange(
            title,
            call(
                'POST /cluster/upgrade',
                form.has('all') ? { all: true, restart } : { nodes: node, restart },
            ),
        );
}

export function NodeUpgrade({ node }: { node: string }) {
    const rows =
        useFresh(
            'upgrade',
            async () => (may('GET /cluster/upgrade') ? call('GET /cluster/upgrade', {}) : []),
            3000,
        ).data ?? [];
    const stopped = rows.find(({ error }) => error);
    const isRunning = !stopped && rows.some(({ step }) => step !== 'done');
    const refusal = lacks(`${isRunning ? 'DELETE' : 'POST'} /cluster/upgrade`);
    const cancel = () => runChange(t('cancelUpgrade'), call('DELETE /cluster/upgrade', {}));
    const action = (
        <Button refusal={refusal} onClick={isRunning ? cancel : () => begin(node)}>
            {t(isRunning ? 'cancelUpgrade' : 'upgrade')}
        </Button>
    );
    return (
        <Card title={t('rollingUpgrade')} action={action}>
            {stopped && (
                <Note
                    tone="bad"
                    text={t('upgradeStopped', { node: stopped.node ?? '', error: stopped.error ?? '' })}
                />
            )}
            <Table
                label={t('rollingUpgrade')}
                rows={rows}
                empty={t('upgradeText')}
                columns={[
                    { title: t('node'), cell: (row) => row.node },
                    {
                        title: t('step'),
                        cell: ({ step = '', upid }) =>
                            upid ? (
                                <a href={placeOfTask(upid)}>{t.known(`${step}Step`)}</a>
                            ) : (
                                t.known(`${step}Step`)
                            ),
                    },
                    {
                        title: t('progress'),
                        cell: (row) => (
                            <progress
                                aria-label={row.node}
                                max={STEPS.length - 1}
                                value={STEPS.indexOf(row.step ?? '')}
                            />
                        ),
                    },
                ]}
            />
        </Card>
    );
}
