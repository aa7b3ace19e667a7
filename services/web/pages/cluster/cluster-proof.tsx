// The acceptance test of the cluster: its plan, its progress and its result.
import { call, type Result } from '../../app/methods';
import { lacks } from '../../app/rights';
import { query } from '../../app/router';
import { taskProgress } from '../../app/task-progress';
import { useLookups } from '../../app/use-api';
import type { Values } from '../../core/schema';
import { placeOfTask } from '../../core/task';
import { nodeNames } from '../../forms/choices';
import { useFresh } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel, openPanel, Split } from '../../forms/panel';
import { Button } from '../../ui/button';
import { Note } from '../../ui/note';
import { Card, Empty, Loaded } from '../../ui/parts';
import { saveFile } from '../../ui/save';
import { formatDuration, formatTime } from '../../words/format';
import { t as common } from '../../texts/common';
import { proofInputs, t } from '../../texts/proof';
import { Checks, type Proof } from './cluster-proof-checks';

type Plan = Result<'GET /cluster/proof/plan'>;
type Step = NonNullable<Plan['steps']>[number];

const TONES: Record<string, 'info' | 'bad'> = { ok: 'info', failed: 'bad' };

function describeStep({ area, finding, storage = '', guest, backup, target, snapshots }: Step): string {
    if (finding) return `${t('leavesOut', { name: storage || t('speed') })} ${t.known(finding)}`;
    if (area !== 'storage') return t.known(`${area}Step`);
    const operations = [
        snapshots && t('rollback'),
        t('clone'),
        backup && t('restoreFrom', { storage: backup }),
        target && t('migrateTo', { node: target }),
    ];
    return t('storageStep', {
        guest: t.known(guest ?? 'vm'),
        storage,
        operations: operations.filter(Boolean).join(', '),
    });
}

function PlanList({ plan }: { plan: Plan }) {
    return (
        <div class="stack">
            <h3>{t('plan')}</h3>
            <p>{t('limits')}</p>
            <ol class="proof-plan">
                {plan.steps?.map((step) => (
                    <li class={step.finding && 'muted'}>
                        <b>{step.node ?? t('allNodes')}</b> {describeStep(step)}
                    </li>
                ))}
            </ol>
        </div>
    );
}

function ProofForm() {
    const findPlan = useLookups((key) => call('GET /cluster/proof/plan', JSON.parse(key) as Values));
    const planOf = ({ nodes, storages, fence }: Values) =>
        findPlan(
            JSON.stringify({
                nodes: nodes || undefined,
                storages: storages || undefined,
                fence: fence || undefined,
            }),
        );
    return (
        <FormPanel
            {...proofInputs()}
            title={t('title')}
            verb={t('start')}
            method="POST /cluster/proof"
            hide={['share']}
            first={['nodes', 'storages', 'fence']}
            absent={() => (nodeNames().length < 2 ? ['nodes', 'fence'] : [])}
            choices={{ fence: nodeNames() }}
            effective={{ fence: t('noFence') }}
            notes={(values) => {
                const plan = planOf(values);
                if (!plan?.data)
                    return [{ text: plan?.error ? t('noPlan') : t('planning'), tone: 'info', blocks: true }];
                return (plan.data.problems ?? []).map((text) => ({ text, tone: 'bad', blocks: true }));
            }}
            preview={(values) => {
                const plan = planOf(values)?.data;
                return plan && <PlanList plan={plan} />;
            }}
            question={({ fence }) =>
                fence
                    ? {
                          title: t('fenceQuestion', { node: fence }),
                          text: t('fenceText'),
                          verb: t('start'),
                          typeName: fence,
                      }
                    : undefined
            }
            onClose={closePanel}
        />
    );
}

async function download(share: boolean): Promise<void> {
    const text = JSON.stringify(await call('GET /cluster/proof', { share }), null, 2);
    saveFile(
        new Blob([text], { type: 'application/json' }),
        share ? 'atoll-proof-shared.json' : 'atoll-proof.json',
    );
}

function Summary({
    proof: { state, verdict, started = 0, ended = 0, upid = '', version = '' },
}: {
    proof: Proof;
}) {
    const log = (
        <a class="btn" href={placeOfTask(upid)}>
            {common('showLog')}
        </a>
    );
    if (state === 'running') {
        const share = taskProgress.value.get(upid)?.share;
        return (
            <Card title={t('running')} action={log}>
                <progress aria-label={t('running')} {...(share && { value: share })} />
            </Card>
        );
    }
    const when = { time: formatTime(started), duration: formatDuration(ended - started), version };
    return (
        <Note
            tone={TONES[verdict ?? ''] ?? 'warn'}
            text={`${t.known(`${verdict ?? 'stopped'}Summary`)} ${t('when', when)}`}
        >
            {log}
            <Button onClick={() => download(false)}>{t('download')}</Button>
            <Button onClick={() => download(true)}>{t('downloadShared')}</Button>
        </Note>
    );
}

export function ClusterProof() {
    const result = useFresh('proof', () => call('GET /cluster/proof', {}), 3000);
    const refusal = result.data?.state === 'running' ? t('running') : lacks('POST /cluster/proof');
    const button = (
        <Button kind="main" refusal={refusal} onClick={() => openPanel({ action: 'prove' })}>
            {t('prove')}
        </Button>
    );
    return (
        <Split panel={query.value.get('action') === 'prove' && <ProofForm />}>
            <div class="page">
                <Loaded from={result}>
                    {(proof) =>
                        proof.state === 'none' ? (
                            <Empty title={t('noneYet')} text={t('about')}>
                                {button}
                            </Empty>
                        ) : (
                            <>
                                <div class="row">
                                    <p class="grow">{t('about')}</p>
                                    {button}
                                </div>
                                <Summary proof={proof} />
                                <Checks proof={proof} />
                            </>
                        )
                    }
                </Loaded>
            </div>
        </Split>
    );
}
