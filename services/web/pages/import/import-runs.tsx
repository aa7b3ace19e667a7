// Starts the imports of the selected machines, and shows how they go.
import { signal } from '@preact/signals';
import { describeError, request } from '../../app/api';
import { refresh } from '../../app/live';
import { taskProgress } from '../../app/task-progress';
import { waitForTask } from '../../app/tasks';
import { runEach } from '../../core/bulk';
import { createParams, type Target } from '../../core/machine-import';
import { placeOfTask } from '../../core/task';
import { Spinner } from '../../ui/icon';
import { Note } from '../../ui/note';
import { Card, Meter } from '../../ui/parts';
import { t } from '../../texts/machine-import';
import type { Selected } from './import-machines';

interface Run {
    item: Selected;
    upid?: string;
    isDone?: boolean;
    error?: unknown;
}

/** Each request makes the node ask the host, which refuses many at once. */
export const CALLS_AT_ONCE = 2;

/** It outlives the place, as the tasks do. */
const runs = signal<Run[]>([]);

export function isBeingImported(vmid: number): boolean {
    return runs.value.some(({ item, isDone, error }) => Number(item.vmid) === vmid && !isDone && !error);
}

async function startImport(node: string, item: Selected, target: Target): Promise<void> {
    const update = (changes: Partial<Run>) =>
        void (runs.value = runs.peek().map((run) => (run.item === item ? { ...run, ...changes } : run)));
    const params = {
        ...createParams(item.metadata!, target),
        node,
        vmid: item.vmid,
        name: item.name || undefined,
    };
    try {
        const upid = await request<string>('POST /nodes/{node}/qemu', params);
        update({ upid });
        void waitForTask(upid)
            .then(refresh)
            .then(
                () => update({ isDone: true }),
                (error) => update({ error }),
            );
    } catch (error) {
        update({ error });
    }
}

export async function startImports(node: string, items: Selected[], target: Target): Promise<void> {
    const kept = runs
        .peek()
        .filter((run) => !run.error || !items.some(({ volid }) => volid === run.item.volid));
    runs.value = [...items.map((item) => ({ item })), ...kept];
    await runEach(items, CALLS_AT_ONCE, (item) => startImport(node, item, target));
}

function State({ upid = '', isDone, error }: Run) {
    const progress = taskProgress.value.get(upid);
    if (error !== undefined) return null;
    if (isDone) return <span>{t('done')}</span>;
    if (progress) return <Meter share={progress.share}>{progress.detail}</Meter>;
    return (
        <span class="row">
            <Spinner />
            {t('running')}
        </span>
    );
}

export function Runs({ selectAgain }: { selectAgain: (item: Selected) => void }) {
    if (runs.value.length === 0) return null;
    const row = (run: Run) => {
        const { item, upid, error } = run;
        const name = `${item.name || item.title} (${item.vmid})`;
        const cure = { label: t('again'), run: () => selectAgain(item) };
        return (
            <li key={item.volid + item.vmid} class="stack">
                <div class="row">
                    <b class="grow">{upid && !error ? <a href={`/guest/${item.vmid}`}>{name}</a> : name}</b>
                    <State {...run} />
                    {upid && <a href={placeOfTask(upid)}>{t('log')}</a>}
                </div>
                {error !== undefined && <Note tone="bad" text={describeError(error)} cure={cure} />}
            </li>
        );
    };
    return (
        <Card title={t('imports')}>
            <ul class="machines runs" aria-live="polite">
                {runs.value.map(row)}
            </ul>
            {runs.value.some(({ isDone, error }) => !isDone && !error) && (
                <p class="muted">{t('continues')}</p>
            )}
        </Card>
    );
}
