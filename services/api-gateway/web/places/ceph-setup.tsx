// The setup of Ceph: its choices, and the plan that follows from them.
import { useRef } from 'preact/hooks';
import { request } from '../app/api';
import { go } from '../app/router';
import { splitList, type Values } from '../core/schema';
import { useFreshApi } from '../forms/data';
import { Form } from '../forms/form';
import type { InputProps } from '../forms/input';
import type { Api } from '../gen/api';
import { Icon } from '../ui/icon';
import { Note } from '../ui/note';
import { Card, Loaded } from '../ui/parts';
import { t } from '../words/ceph';
import { formatBytes } from '../words/format';
import { lacksDisks } from './ceph-shared';

const SETUP = '/cluster/ceph/setup';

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

function Steps({ values, onPlan }: { values: Values; onPlan: (plan: Plan) => void }) {
    const params = Object.fromEntries(Object.entries(values).filter(([, value]) => value !== ''));
    return (
        <Loaded from={useFreshApi<Plan>(`GET ${SETUP}`, params, 0)}>
            {(plan) => {
                onPlan(plan);
                return (
                    <div class="stack">
                        <h3>{t('plan')}</h3>
                        {plan.problems.map((text) => (
                            <Note key={text} tone="bad" text={text} />
                        ))}
                        {plan.warnings.map((text) => (
                            <Note key={text} text={text} />
                        ))}
                        <ol class="ceph-steps">
                            {plan.steps.map((step) => (
                                <li key={step.text} class={step.done ? 'muted' : undefined}>
                                    {describe(step)}{' '}
                                    {step.done && (
                                        <>
                                            <Icon name="check" tone="ok" /> {t('stepDone')}
                                        </>
                                    )}
                                </li>
                            ))}
                        </ol>
                        {plan.usable > 0 && <p>{t('usable', { size: formatBytes(plan.usable) })}</p>}
                    </div>
                );
            }}
        </Loaded>
    );
}

function SetupForm({ first }: { first: Plan }) {
    const digest = useRef(first.digest);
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
            help={{ pool: '', encrypted: '' }}
            suggestions={{ pool: [] }}
            effective={{ network: targetOf('init') ?? '' }}
            controls={{ disks: (input) => <EmptyDisks {...input} steps={disks} /> }}
            preview={(values) => <Steps values={values} onPlan={(plan) => (digest.current = plan.digest)} />}
            send={(params) => request(`POST ${SETUP}`, { ...params, digest: digest.current })}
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
    const refusal = lacksDisks();
    return (
        <div class="page ceph-setup">
            <Card title={t('setUp')}>
                <p>{t('setupIntro')}</p>
                {refusal ? <Note tone="info" text={refusal} /> : <FirstPlan />}
            </Card>
        </div>
    );
}
