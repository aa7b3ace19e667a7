// The line above a console that shows nothing: the guest has stopped, or its terminal is silent.
import { useEffect, useState } from 'preact/hooks';
import { call } from '../app/api';
import { busyGuests } from '../app/busy-guests';
import { guestMenu } from '../app/guest-actions';
import { requestGuest, runForGuests } from '../app/guest-calls';
import { lacksOn } from '../app/rights';
import { useLoad } from '../app/use-api';
import type { Guest } from '../core/resource';
import { parseUpid } from '../core/task';
import { Button } from '../ui/button';
import { confirm } from '../ui/dialog';
import { describeTask } from '../ui/tasks';
import { t } from '../texts/console';
import { formatTime } from '../words/format';
import { sessionTask, state, viewer } from './connection';
import { config, guest, isVm, readConfig } from './guest';

const SILENCE_MS = 3000;
const STOPPING_TASK = /(stop|shutdown|reboot|qmsuspend|rollback)$/;

/** Names the task that has stopped the guest during the session, if the user may see it. */
async function readReason({ node, vmid }: Guest, session: string | undefined): Promise<string> {
    const since = parseUpid(session)?.starttime;
    if (!since) return t('notRunningWhy');
    const tasks = await call('GET /nodes/{node}/tasks', { node, vmid, since, source: 'all', limit: 20 });
    const task = parseUpid(tasks.find(({ type = '' }) => STOPPING_TASK.test(type))?.upid);
    if (!task) return t('lastOutput');
    return t('stoppedBy', {
        task: describeTask({ ...task, id: '' }),
        user: task.user,
        time: formatTime(task.starttime),
    });
}

function Stopped({ stopped }: { stopped: Guest }) {
    const reason = useLoad(sessionTask.value ?? '', () => readReason(stopped, sessionTask.peek()));
    const [start] = guestMenu([stopped], ['start']);
    return (
        <div class="console-hint">
            <p class="grow">
                <b>{t('notRunning')}</b> {reason.data}
            </p>
            {start && (
                <Button
                    kind="main"
                    icon="play"
                    busy={busyGuests.value.has(stopped.id)}
                    refusal={start.refusal}
                    onClick={start.run}
                >
                    {start.label}
                </Button>
            )}
        </div>
    );
}

async function switchToShell(container: Guest): Promise<void> {
    if (!(await confirm({ title: t('useShell'), text: t('useShellText'), verb: t('switchAndRestart') })))
        return;
    await runForGuests(t('useShell'), [container], async (current) => {
        await requestGuest(current, 'PUT', '/config', { cmode: 'shell' });
        return requestGuest(current, 'POST', '/status/reboot');
    });
    await readConfig();
}

function Silent({ running }: { running: Guest }) {
    const [isDue, setDue] = useState(false);
    useEffect(() => {
        const timer = setTimeout(() => setDue(true), SILENCE_MS);
        return () => clearTimeout(timer);
    }, []);
    if (!isDue || config.value?.cmode === 'shell') return null;

    return (
        <div class="console-hint">
            <p class="grow">
                <b>{t('silent')}</b> {t(isVm ? 'silentVm' : 'silentCt')}
            </p>
            {!isVm && (
                <Button
                    refusal={
                        lacksOn(running, 'PUT ~/config', { cmode: 'shell' }) ??
                        lacksOn(running, 'POST ~/status/reboot')
                    }
                    onClick={() => switchToShell(running)}
                >
                    {t('useShell')}
                </Button>
            )}
        </div>
    );
}

export function Hint() {
    if (!guest.value) return null;
    if (state.value === 'stopped') return <Stopped stopped={guest.value} />;
    return state.value === 'connected' && viewer.value?.silent?.value ? (
        <Silent running={guest.value} />
    ) : null;
}
