// The setup of Ceph: its choices, and the plan that follows from them.
import { useEffect, useState } from 'preact/hooks';
import { request } from '../../app/api';
import { lacks } from '../../app/rights';
import { go } from '../../app/router';
import { splitList, type Values } from '../../core/schema';
import { useFreshApi } from '../../forms/data';
import { Form } from '../../forms/form';
import type { InputProps } from '../../forms/input';
import type { Api } from '../../gen/api';
import { Note } from '../../ui/note';
import { Card, Loaded } from '../../ui/parts';
import { t } from '../../texts/ceph';
import { formatBytes } from '../../words/format';

const SETUP = '/cluster/ceph/setup';
const TYPING_MS = 600;

type Plan = Required<Api['GET /cluster/ceph/setup']['out']>;
type Step = Plan['steps'][number];

const shortName = (target = '') => target.replace('/dev/disk/by-id/', '');
const diskOf = ({ node = '', target = '' }: Step) => `${node}:${target}`;

function describe({ action, node = '', target, size = 0 }: Step): string {
    return t(action as 'osd', { node, target: shortName(target), size: formatBytes(size) });
}

/** An empty value means all disks, so the last one cannot be taken off. */
function EmptyDisks({ name, label, value, onChange, steps }: InputProps & { steps: Step[] }) {
    const chosen = value ? splitList(value) : steps.map(diskOf);
    const toggle = (disk: string) =>
        onChange(
            (chosen.includes(disk) ? chosen.filter((other) => other !== disk) : [...chosen, disk]).join(','),
        );
    return (
        <fieldset class="input input-wide" name={name}>
            <legend>{label}</legend>
            {steps.map((step) => (
                <label class="check input-line" key={diskOf(step)}>
                    <input
                        type="checkbox"
                        checked={chosen.includes(diskOf(step))}
                        disabled={chosen.length === 1 && chosen[0] === diskOf(step)}
                        onChange={() => toggle(diskOf(step))}
                    />
                    {[step.node, shortName(step.target), formatBytes(step.size ?? 0)].join(' · ')}
                </label>
            ))}
        </fieldset>
    );
}

/** Each plan asks all nodes, so it waits until the user has stopped typing. */
function usePlan(values: Values) {
    const wanted = JSON.stringify(
        Object.fromEntries(Object.entries(values).filter(([, value]) => value !== '')),
    );
    const [settled, setSettled] = useState(wanted);
    useEffect(() => {
        const timer = setTimeout(() => setSettled(wanted), TYPING_MS);
        return () => clearTimeout(timer);
    }, [wanted]);
    return useFreshApi<Plan>(`GET ${SETUP}`, JSON.parse(settled) as Values, 0);
}

function Steps({ values, onPlan }: { values: Values; onPlan: (plan: Plan) => void }) {
    const loading = usePlan(values);
    useEffect(() => loading.data && onPlan(loading.data), [loading.data]);
    return (
        <Loaded from={loading}>
            {(plan) => (
                <div class="stack">
                    <h3>{t('plan')}</h3>
                    <ol class="ceph-steps">
                        {plan.steps.map((step) => (
                            <li key={step.text} class={step.done ? 'muted' : undefined}>
                                {describe(step)}
                                {step.done ? <span class="ok">{` · ${t('stepDone')}`}</span> : null}
                            </li>
                        ))}
                    </ol>
                    {plan.usable > 0 && <p>{t('usable', { size: formatBytes(plan.usable) })}</p>}
                </div>
            )}
        </Loaded>
    );
}

function SetupForm({ first }: { first: Plan }) {
    const [plan, setPlan] = useState(first);
    const open = first.steps.filter(({ done }) => !done);
    const disks = open.filter(({ action }) => action === 'osd');
    const targetOf = (wanted: string) => open.find(({ action }) => action === wanted)?.target;
    const isNew = first.steps.every(({ action, done }) => action !== 'init' || !done);
    if (open.length === 0 && first.problems.length === 0) return <p>{t('planDone')}</p>;
    return (
        <Form
            title={t('setUp')}
            verb={t('setUp')}
            method={`POST ${SETUP}`}
            first={['disks', 'network', 'pool', 'size', 'encrypted']}
            hide={['digest']}
            absent={() => [
                ...(disks.length > 0 ? [] : ['disks']),
                ...(isNew ? [] : ['network', 'cluster-network']),
            ]}
            labels={{
                disks: t('emptyDisks'),
                network: t('network'),
                'cluster-network': t('clusterNetwork'),
                pool: t('poolName'),
                size: t('copies'),
                encrypted: t('encrypt'),
            }}
            help={{ pool: '', encrypted: '', size: '' }}
            suggestions={{ pool: [] }}
            effective={{ network: targetOf('init') ?? '' }}
            controls={{ disks: (input) => <EmptyDisks {...input} steps={disks} /> }}
            notes={() => [
                ...plan.problems.map((text) => ({ text, tone: 'bad' as const, blocks: true })),
                ...plan.warnings.map((text) => ({ text })),
            ]}
            preview={(values) => <Steps values={values} onPlan={setPlan} />}
            send={(params) => request(`POST ${SETUP}`, { ...params, digest: plan.digest })}
            onClose={() => go('/ceph/overview')}
        />
    );
}

function FirstPlan() {
    return (
        <Loaded from={useFreshApi<Plan>(`GET ${SETUP}`, {}, 0)}>
            {(plan) => <SetupForm first={plan} />}
        </Loaded>
    );
}

export function Setup() {
    const refusal = lacks('POST /cluster/ceph/setup');
    return (
        <div class="page ceph-setup">
            <Card title={t('setUp')}>
                <div class="stack">
                    <p>{t('setupIntro')}</p>
                    {refusal ? <Note tone="info" text={refusal} /> : <FirstPlan />}
                </div>
            </Card>
        </div>
    );
}
