// The strip above the foot: open consoles, uploads, and running tasks with their progress.
import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import { activities } from '../app/activities';
import { session } from '../app/api';
import { closeConsole, openConsoles, shownConsole, type ConsoleSession } from '../app/consoles';
import { guestMenu } from '../app/guest-actions';
import { findGuest } from '../app/resources';
import { may } from '../app/rights';
import { go } from '../app/router';
import { followedTasks, followProgress, isLongTask, taskProgress } from '../app/task-progress';
import type { Progress } from '../core/progress';
import { isShutdown, placeOfTask, type Task } from '../core/task';
import { Button } from '../ui/button';
import { confirm } from '../ui/dialog';
import { Icon } from '../ui/icon';
import { describeTask, stopTask } from '../ui/tasks';
import { t as common } from '../texts/common';
import { t } from '../texts/foot';
import { nameConsole } from './console-host';

async function endConsole(open: ConsoleSession): Promise<void> {
    const title = t('endQuestion', { name: nameConsole(open) });
    const text = t(open.terminal ? 'endTerminal' : 'endScreen');
    if (open.connected && !(await confirm({ title, text, verb: t('end') }))) return;
    if (shownConsole.peek()?.address === open.address) go(open.address.replace(/\/\w+$/, ''));
    closeConsole(open.address);
}

function ConsoleChip({ open }: { open: ConsoleSession }) {
    const name = nameConsole(open);
    return (
        <li class="chip">
            <a
                class="name"
                href={open.address}
                aria-current={shownConsole.value?.address === open.address || undefined}
            >
                <Icon name="terminal" tone={open.connected ? 'ok' : 'off'} />
                <span class="ellipsis">{name}</span>
                {!open.connected && <span class="muted">{t('ended')}</span>}
            </a>
            <Button kind="bare" icon="x" label={`${t('end')}: ${name}`} onClick={() => endConsole(open)} />
        </li>
    );
}

function WorkChip(props: { label: string; link?: string; progress?: Progress; children: ComponentChildren }) {
    const { label, link, progress, children } = props;
    return (
        <li class="chip">
            <a class="name" href={link} title={label}>
                <span class="ellipsis">{label}</span>
            </a>
            <progress aria-label={label} {...(progress && { value: progress.share })} />
            {progress && <span class="muted ellipsis detail">{progress.detail}</span>}
            {children}
        </li>
    );
}

function CancelButton({ label, cancel }: { label: string; cancel: () => void }) {
    return (
        <Button kind="bare" label={`${common('cancel')}: ${label}`} onClick={cancel}>
            {common('cancel')}
        </Button>
    );
}

/** A guest may ignore the request to shut down, so such a task offers "Stop now". */
function TaskChip({ task }: { task: Task }) {
    const label = describeTask(task);
    const guest = isShutdown(task) ? findGuest(task.id ?? '') : undefined;
    const [stop] = guest ? guestMenu([guest], ['stop']) : [];
    const mayCancel = may('DELETE /nodes/{node}/tasks/{upid}', { node: task.node, user: task.user });
    return (
        <WorkChip label={label} link={placeOfTask(task.upid)} progress={taskProgress.value.get(task.upid)}>
            {stop && !stop.refusal && (
                <Button kind="bare" onClick={stop.run}>
                    {stop.label}
                </Button>
            )}
            {mayCancel && <CancelButton label={label} cancel={() => stopTask(task)} />}
        </WorkChip>
    );
}

/** A short task would only flash up. A shutdown shows once it has been polled. */
function shownTasks(): Task[] {
    const progress = taskProgress.value;
    const isBulk = followedTasks.value.some(({ type }) => type === 'bulk-shutdown' || type === 'stopall');
    const waits = (task: Task) => isShutdown(task) && !isBulk && progress.has(task.upid);
    return followedTasks.value.filter((task) => isLongTask(task) || progress.get(task.upid) || waits(task));
}

export default function Work() {
    const isLoggedIn = session.value !== null;
    useEffect(() => (isLoggedIn ? followProgress() : undefined), [isLoggedIn]);
    const chips = [
        ...activities.value.map((activity) => (
            <WorkChip key={activity.id} label={activity.label} progress={activity}>
                <CancelButton label={activity.label} cancel={activity.cancel} />
            </WorkChip>
        )),
        ...shownTasks().map((task) => <TaskChip key={task.upid} task={task} />),
        ...openConsoles()
            .filter((open) => open.hasOutput)
            .map((open) => <ConsoleChip key={open.address} open={open} />),
    ];
    if (!chips.length) return null;
    return (
        <section class="work" aria-label={t('work')}>
            <ul>{chips}</ul>
        </section>
    );
}
