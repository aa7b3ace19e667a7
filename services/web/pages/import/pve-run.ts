// The state and the tasks of an import from Proxmox VE. The state outlives the place; the token stays in memory.
import { batch, signal } from '@preact/signals';
import { call, failedFor, request } from '../../app/api';
import { refresh } from '../../app/live';
import { markSeen, waitForTask } from '../../app/tasks';
import { filled } from '../../core/form-request';
import type { Plan, Report } from '../../core/pve-import';
import type { Values } from '../../core/schema';
import { noteChange } from '../../forms/data';

export const IMPORT = 'POST /cluster/import/pve';
const NO_CHOICES: Values = { 'node-map': '', 'bridge-map': '', skip: '', exclude: '' };

export interface Source {
    name: string;
    params: Values;
}

export const plan = signal<(Plan & { source: Source }) | undefined>(undefined);
export const choices = signal(NO_CHOICES);
/** The last task that was no dry run. */
export const importTask = signal<string | undefined>(undefined);
export const activity = signal<'plan' | 'import' | undefined>(undefined);
/** The user has asked for the form of the source. */
export const choosing = signal(false);

export function choose(name: string, value: string): void {
    choices.value = { ...choices.value, [name]: value };
}

/** Returns the last report without its entries, or null if the node has none. */
export async function readTotals(): Promise<Report | null> {
    try {
        return await call('GET /cluster/import/pve/report', { limit: 0 });
    } catch (error) {
        if (failedFor(error, 'NOT_FOUND')) return null;
        throw error;
    }
}

async function runImportTask(kind: 'plan' | 'import', params: Values): Promise<string> {
    activity.value = kind;
    importTask.value = undefined;
    try {
        const upid = await request<string>(IMPORT, { ...filled(params), 'dry-run': kind === 'plan' });
        if (kind === 'import') importTask.value = upid;
        else markSeen(upid); // the caller shows its error
        await waitForTask(upid);
        return upid;
    } finally {
        activity.value = undefined;
        noteChange();
    }
}

/** A corrected copy of the same source keeps the choices. */
export async function makePlan(source: Source): Promise<void> {
    if (source.name !== plan.value?.source.name) choices.value = NO_CHOICES;
    const planned = choices.value;
    const upid = await runImportTask('plan', { ...source.params, ...planned });
    batch(() => {
        plan.value = { upid, source, choices: planned };
        choosing.value = false;
    });
}

/** After a failure the source stays, so that the user can plan again. */
export async function carryOut(planned: Plan & { source: Source }): Promise<void> {
    await runImportTask('import', { ...planned.source.params, ...planned.choices });
    plan.value = undefined;
    await refresh();
}
