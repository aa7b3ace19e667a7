// Runs a backup job or a test restore now, and reports its real end. Each node starts its own task for it.
import { signal } from '@preact/signals';
import { call, request } from '../../app/api';
import { notifyDone } from '../../app/tasks';
import { placeOfTask } from '../../core/task';
import { noteChange } from '../../forms/data';
import type { Api } from '../../gen/api';
import { notify, notifyError } from '../../ui/notices';
import { t } from '../../texts/backup-jobs';
import { t as common } from '../../texts/common';

type Run = Api['GET /cluster/backup-info/runs']['out'][number];

const POLL_MS = 1000;
const MAX_FAILED_POLLS = 60;

/** The jobs that this page has started, until they end. */
export const startedJobs = signal<string[]>([]);

async function readRuns(id: string): Promise<Run[]> {
    return (await call('GET /cluster/backup-info/runs', {})).filter((run) => run.id === id);
}

function linkOf(runs: Run[]): string | undefined {
    const upid = runs.find((run) => run.upid && run.result !== 'missed')?.upid;
    return upid && placeOfTask(upid);
}

/** Resolves to the runs that are newer than `before`, once all have ended. */
async function waitForRuns(id: string, before: Run[], onRunning: (runs: Run[]) => void): Promise<Run[]> {
    const isOld = (run: Run) =>
        before.some((old) => old.node === run.node && old.upid === run.upid && old.endtime === run.endtime);
    for (let failures = 0; ;) {
        await new Promise((resolve) => setTimeout(resolve, POLL_MS));
        const runs = await readRuns(id).catch((error) => {
            if (++failures > MAX_FAILED_POLLS) throw error;
        });
        if (!runs) continue;
        if (!runs.length) throw new Error(t('jobGone'));
        const fresh = runs.filter((run) => !isOld(run));
        if (fresh.length && runs.every(({ status }) => status === 'idle')) return fresh;
        failures = 0;
        onRunning(fresh);
    }
}

function reportEnd(label: string, runs: Run[]): void {
    const failed = runs.filter(({ result }) => result === 'failed' || result === 'missed');
    const warned = runs.filter(({ result }) => result === 'warning');
    if (!failed.length)
        return notifyDone(label, { link: linkOf([...warned, ...runs]), warned: warned.length > 0 });
    const details = failed.map(({ node, message }) => `${node}: ${message}`);
    notify(`${label}: ${t('failed')}`, { failed: true, link: linkOf(failed), details });
}

/** `api` is the path of the jobs. Never throws. */
export async function runJobNow(api: string, id: string): Promise<void> {
    if (startedJobs.peek().includes(id)) return;
    startedJobs.value = [...startedJobs.peek(), id];
    const label = `${t('runNow')} · ${id}`;
    let dismiss = () => {};
    let link: string | undefined;
    const showStart = () => {
        dismiss();
        dismiss = notify(common('taskStarted', { label }), { link });
        noteChange();
    };
    try {
        const before = await readRuns(id);
        await request(`POST ${api}/{id}/run`, { id });
        showStart();
        const runs = await waitForRuns(id, before, (running) => {
            if (!link && (link = linkOf(running))) showStart();
        });
        reportEnd(label, runs);
    } catch (error) {
        notifyError(error, label, link);
    }
    startedJobs.value = startedJobs.peek().filter((other) => other !== id);
    dismiss();
    noteChange();
}
