// The strip above a new guest: the progress of its creation, and then the way to log in.
import { signal } from '@preact/signals';
import { refresh } from '../../app/live';
import { findGuest } from '../../app/resources';
import { go, path } from '../../app/router';
import { notifyDone, tasks, waitForTask } from '../../app/tasks';
import { useCall } from '../../app/use-api';
import type { Guest } from '../../core/resource';
import { outcomeOf, parseUpid, placeOfTask, type Task } from '../../core/task';
import { Button, CopyButton } from '../../ui/button';
import { Icon, Spinner } from '../../ui/icon';
import { notifyError } from '../../ui/notices';
import { Facts } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { t } from '../../texts/gallery';
import './guest-launch.css';

const PROGRESS_EVERY_MS = 500;

interface Login {
    user?: string;
    /** One that the page has made. It is never stored. */
    password?: string;
    usesSsh: boolean;
    hasAddress: boolean;
    /** Of the guest, once it exists. */
    identity?: string;
}

/** By the id of the guest. */
const logins = signal<Record<string, Login | undefined>>({});

function setLogin(vmid: string, login?: Login): void {
    logins.value = { ...logins.peek(), [vmid]: login };
}

/** If the user still looks at the guest when the task ends, shows its console, or the log of the failure. */
export async function followLaunch(answer: unknown, login: Login): Promise<void> {
    const { id: vmid = '', upid } = parseUpid(answer)!;
    const isWatched = () => path.peek() === `/guest/${vmid}`;
    setLogin(vmid, login);
    try {
        const warned = await waitForTask(answer);
        await refresh();
        if (logins.peek()[vmid]) setLogin(vmid, { ...login, identity: findGuest(vmid)?.identity });
        if (warned) notifyDone(t('launch'), { link: placeOfTask(upid), warned });
        if (isWatched()) go(`/guest/${vmid}/console`, { replace: true });
    } catch (error) {
        setLogin(vmid);
        notifyError(error, t('launch'), placeOfTask(upid));
        if (isWatched()) go(placeOfTask(upid), { replace: true });
    }
}

function Progress({ guest, task: { node, upid } }: { guest: Guest; task: Task }) {
    const status = useCall('GET /nodes/{node}/tasks/{upid}/status', { node, upid }, PROGRESS_EVERY_MS).data;
    const title = t('creating', { name: guest.name });
    return (
        <section class="launch" aria-label={title}>
            <Spinner />
            <b>{title}</b>
            <progress aria-label={title} {...(status?.progress ? { value: status.progress } : {})} />
            <span class="muted grow">{status?.['progress-text']}</span>
            <a href={placeOfTask(upid)}>{common('showLog')}</a>
        </section>
    );
}

function WayIn({ guest, login }: { guest: Guest; login: Login }) {
    const address = guest.ip?.split(',')[0];
    const command = login.usesSsh && address && `ssh ${login.user ? `${login.user}@` : ''}${address}`;
    const title = t('ready', { name: guest.name });
    const copyable = (text: string) => (
        <span class="row">
            <code>{text}</code>
            <CopyButton text={text} />
        </span>
    );
    return (
        <section class="launch" aria-label={title}>
            <Icon name="check" tone="ok" />
            <b>{title}</b>
            <div class="way-in" aria-live="polite">
                <Facts
                    facts={[
                        [
                            t('address'),
                            !command &&
                                login.hasAddress &&
                                (address ?? (guest.status === 'running' && t('waitsForAddress'))),
                        ],
                        ['SSH', command && copyable(command)],
                        [t('user'), !command && login.user],
                        [t('password'), login.password && copyable(login.password)],
                    ]}
                />
                {login.password && <small class="muted">{t('passwordOnce')}</small>}
            </div>
            <Button
                kind="bare"
                icon="x"
                label={common('close')}
                onClick={() => setLogin(String(guest.vmid))}
            />
        </section>
    );
}

export function GuestLaunch({ guest }: { guest: Guest }) {
    const login = logins.value[guest.vmid];
    const task = tasks.value.find(
        ({ type, id, status }) =>
            /^(qm|vz)create$/.test(type) && id === String(guest.vmid) && outcomeOf(status) === 'running',
    );
    if (task) return <Progress guest={guest} task={task} />;
    const isOwn = login && (login.identity ?? guest.identity) === guest.identity;
    return isOwn ? <WayIn guest={guest} login={login} /> : null;
}
