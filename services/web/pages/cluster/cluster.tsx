// The cluster: its state, its witness, its associates and its configuration backup.
import type { ComponentChildren } from 'preact';
import { call, type Result } from '../../app/methods';
import { lacks } from '../../app/rights';
import { query } from '../../app/router';
import { useCall } from '../../app/use-api';
import { runChange } from '../../forms/data';
import { openPanel, Split } from '../../forms/panel';
import { Section } from '../../forms/section';
import { Button } from '../../ui/button';
import { confirm } from '../../ui/dialog';
import { Card, Facts, Loaded } from '../../ui/parts';
import { BytesMeter } from '../../ui/usage';
import { t } from '../../texts/cluster';
import { t as common } from '../../texts/common';
import { t as nodes } from '../../texts/nodes';
import { clusterPanel, clusterRefusal, showToken } from './cluster-forms';

function button(action: string, label: string) {
    return (
        <Button refusal={clusterRefusal(action)} onClick={() => openPanel({ action })}>
            {label}
        </Button>
    );
}

async function removeWitness(): Promise<void> {
    const title = t('removeWitness');
    if (await confirm({ title, verb: title, lost: [t('witnessLost')] })) {
        await runChange(title, call('DELETE /cluster/config/qdevice', {}));
    }
}

function Membership({ rows }: { rows: Result<'GET /cluster/status'> }) {
    const cluster = rows.find((row) => row.type === 'cluster');
    if (!cluster) {
        return (
            <div class="stack">
                <p>{nodes('standalone')}</p>
                <div class="row">
                    {button('create', nodes('createCluster'))}
                    {button('join', nodes('join'))}
                    {button('password', t('joinByPassword'))}
                </div>
            </div>
        );
    }
    const used = cluster['store-used'];
    return (
        <div class="stack">
            <Facts
                facts={[
                    [common('name'), cluster.name],
                    [
                        nodes('quorum'),
                        <span class={cluster.quorate ? 'ok' : 'bad'}>
                            {common(cluster.quorate ? 'yes' : 'no')}
                        </span>,
                    ],
                    [nodes('witness'), cluster.witness],
                    [nodes('store'), used && <BytesMeter used={used} total={cluster['store-size'] ?? 0} />],
                    [nodes('alarm'), cluster.alarm],
                ]}
            />
            <div class="row">
                {button('token', nodes('addNode'))}
                {cluster.witness ? (
                    <Button refusal={lacks('DELETE /cluster/config/qdevice')} onClick={removeWitness}>
                        {t('removeWitness')}
                    </Button>
                ) : (
                    button('witness', t('addWitness'))
                )}
                {button('expected', t('expected'))}
                {button('leave', t('leave'))}
            </div>
        </div>
    );
}

/** The children stand above the cards of the cluster. */
export function Cluster({ children }: { children: ComponentChildren }) {
    const status = useCall('GET /cluster/status', {}, 5000);
    const local = status.data?.find((row) => row.local)?.name;
    return (
        <Split panel={local && clusterPanel(query.value.get('action') ?? '', local)}>
            <div class="page">
                {children}
                <Card title={nodes('cluster')}>
                    <Loaded from={status}>{(rows) => <Membership rows={rows} />}</Loaded>
                </Card>
                <Card title={t('configuration')}>
                    <div class="stack">
                        <p>{t('configurationText')}</p>
                        <div class="row">
                            {button('backup', t('backup'))}
                            {button('restore', t('restore'))}
                        </div>
                    </div>
                </Card>
            </div>
        </Split>
    );
}

export function Associates() {
    return (
        <Section
            thing="associate"
            title={t('associates')}
            api="/cluster/config/associates"
            item="/cluster/config/associates/{hostname}"
            id="name"
            columns={['name', 'address', 'role']}
            empty={t('noAssociates')}
            add={{ verb: nodes('makeToken'), result: showToken(t('associateToken')) }}
            remove={() => ({ lost: [t('associateLost')] })}
        />
    );
}
