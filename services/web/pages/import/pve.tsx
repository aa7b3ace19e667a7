// The place that leads through an import from Proxmox VE, and exports the configuration.
import { useEffect, useLayoutEffect, useRef } from 'preact/hooks';
import { call } from '../../app/api';
import { go } from '../../app/router';
import { tasks } from '../../app/tasks';
import type { Report } from '../../core/pve-import';
import { outcomeOf, parseUpid, type Task } from '../../core/task';
import { useFresh } from '../../forms/data';
import { Button } from '../../ui/button';
import { Note } from '../../ui/note';
import { Empty, Head, Loaded } from '../../ui/parts';
import { t as places } from '../../texts/places';
import { t } from '../../texts/pve-import';
import { exportTree } from './pve-files';
import { importRefusal } from './pve-links';
import { ChoicesCard, PlanButtons } from './pve-plan';
import { ReportCard } from './pve-report';
import { activity, choosing, importTask, plan, readTotals } from './pve-run';
import { SourceCard } from './pve-source';
import { ImportTask } from './pve-task';
import { WaitingCard, type ImportStatus } from './pve-waiting';
import './pve.css';

const STEPS = ['source', 'plan', 'import', 'confirm'] as const;

/** "report" follows the last step. */
type Step = (typeof STEPS)[number] | 'report';

interface Facts {
    report: Report | null;
    status: ImportStatus;
}

const chooseSource = () => void (choosing.value = true);

/** Finds an import that began before a reload, or on the command line. */
function runningTask(): Task | undefined {
    if (activity.value || choosing.value) return undefined;
    return tasks.value.find(({ type, status }) => type === 'pveimport' && outcomeOf(status) === 'running');
}

function stepOf({ report, status }: Facts): Step {
    if (activity.value === 'import' || runningTask()) return 'import';
    if (choosing.value) return 'source';
    if (plan.value) return 'plan';
    if (status.waiting) return 'confirm';
    return report ? 'report' : 'source';
}

function StepList({ current }: { current: Step }) {
    return (
        <ol class="pve-steps" aria-label={t('steps')}>
            {STEPS.map((name) => (
                <li key={name} aria-current={name === current ? 'step' : undefined}>
                    {t(name)}
                </li>
            ))}
        </ol>
    );
}

function StepView({ step, report, status }: Facts & { step: Step }) {
    const waiting = !!status.waiting && <WaitingCard status={status} />;
    const leave = () => (choosing.value ? (choosing.value = false) : go('/'));
    if (step === 'source')
        return (
            <>
                <SourceCard onClose={leave} />
                {waiting}
            </>
        );
    const task = runningTask() ?? parseUpid(importTask.value ?? (!report?.['dry-run'] && report?.upid));
    const taskView = task && <ImportTask key={task.upid} task={task} />;
    if (step === 'import') return taskView;
    return (
        <>
            {taskView}
            {waiting}
            {!plan.value && !task && report && (
                <Note
                    tone="info"
                    text={t('oldPlan')}
                    cure={{ label: t('chooseSource'), run: chooseSource }}
                />
            )}
            {report && (
                <div class="pve-columns">
                    {plan.value && <ChoicesCard report={report} name={plan.value.source.name} />}
                    <ReportCard report={report} />
                </div>
            )}
        </>
    );
}

async function readFacts(): Promise<Facts> {
    const [report, status] = await Promise.all([readTotals(), call('GET /cluster/import/pve', {})]);
    return { report, status };
}

function Steps() {
    const page = useRef<HTMLDivElement>(null);
    const facts = useFresh('import', readFacts);
    const step = facts.data && stepOf(facts.data);
    const running = runningTask()?.upid;
    useEffect(() => (running ? facts.reload : undefined), [running]);
    useLayoutEffect(() => void page.current!.scrollTo(0, 0), [step]);
    return (
        <div class="form-page pve">
            <Head title={places('importPve')}>
                {(step === 'confirm' || step === 'report' || running) && (
                    <Button icon="plus" onClick={chooseSource}>
                        {t('newImport')}
                    </Button>
                )}
                {step !== 'plan' && step !== 'import' && <Button onClick={exportTree}>{t('export')}</Button>}
            </Head>
            <div class="page" ref={page}>
                {step && step !== 'report' && <StepList current={step} />}
                <Loaded from={facts}>{(data) => <StepView step={step!} {...data} />}</Loaded>
            </div>
            {step === 'plan' && facts.data?.report && <PlanButtons report={facts.data.report} />}
        </div>
    );
}

export default function PveImport() {
    const refusal = importRefusal();
    if (!refusal) return <Steps />;
    return (
        <>
            <Head title={places('importPve')} />
            <Empty title={refusal} />
        </>
    );
}
