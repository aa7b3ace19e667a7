// The side panel that checks whether a guest can start. openPanel({ action: 'check' }) opens it.
import { requestGuest } from '../../app/guest-calls';
import { useLoad } from '../../app/use-api';
import { findingsOf, outcomeOf, parseUpid, type Task } from '../../core/task';
import { closePanel, Panel } from '../../forms/panel';
import { Button } from '../../ui/button';
import { Note } from '../../ui/note';
import { Loaded, Skeleton } from '../../ui/parts';
import { t } from '../../texts/guest-actions';
import { GuestAdvice } from './guest-advice';
import type { GuestProps } from './guest-tabs';
import { useTaskLog, type Progress } from '../activity/task-log';

function Verdict({ lines, exitstatus }: Progress) {
    if (!exitstatus) return <Skeleton />;
    const findings = findingsOf(lines);
    const hasFailed = outcomeOf(exitstatus) === 'failed';
    if (hasFailed && !findings.some(({ isFault }) => isFault)) return <Note tone="bad" text={exitstatus} />;
    return (
        <>
            <p role="status">{t(hasFailed ? 'cannotStart' : 'canStart')}</p>
            {findings.map(({ isFault, text }) => (
                <Note key={text} tone={isFault ? 'bad' : 'warn'} text={text} />
            ))}
        </>
    );
}

function Findings({ task }: { task: Task }) {
    return <Loaded from={useTaskLog(task)}>{(progress) => <Verdict {...progress} />}</Loaded>;
}

export default function GuestCheck({ guest }: GuestProps) {
    const started = useLoad(guest.id, async () => parseUpid(await requestGuest(guest, 'POST', '/check'))!);
    return (
        <Panel title={t('check')} onClose={closePanel}>
            <div class="stack">
                <Loaded from={started}>{(task) => <Findings key={task.upid} task={task} />}</Loaded>
                {guest.type === 'qemu' && <GuestAdvice guest={guest} isOpen />}
                <div class="buttons">
                    <Button icon="restart" onClick={started.reload}>
                        {t('checkAgain')}
                    </Button>
                </div>
            </div>
        </Panel>
    );
}
