// What the places of fleets, desktops and Kubernetes clusters share.
import './fleet.css';
import { say } from '../../app/messages';
import { findGuest } from '../../app/resources';
import { isUnderWay } from '../../core/fleet';
import { placeOfTask } from '../../core/task';
import { t as common } from '../../texts/common';
import { t } from '../../texts/fleets';
import { Icon, Spinner } from '../../ui/icon';

function Shape({ status }: { status: string }) {
    if (isUnderWay(status)) return <Spinner />;
    if (['ready', 'healthy', 'available'].includes(status)) return <Icon name="check" tone="ok" />;
    if (['failed', 'blocked', 'not-ready'].includes(status)) return <Icon name="warning" tone="bad" />;
    if (status === 'running') return <Icon name="play" tone="ok" />;
    if (status === 'in-use') return <Icon name="user" tone="ok" />;
    if (status === 'paused') return <Icon name="pause" tone="warn" />;
    if (status === 'stopped') return <Icon name="stop" tone="off" />;
    if (status === 'template') return <Icon name="template" tone="off" />;
    if (status === 'waiting') return <Icon name="dots" tone="off" />;
    return <Icon name="warning" tone="warn" />;
}

/** Shows the first line of the detail below the state. */
export function State({ status = 'unknown', detail }: { status?: string; detail?: string }) {
    return (
        <>
            <span class="name fleet-state">
                <Shape status={status} />
                {t.known(`state-${status}`)}
            </span>
            {detail && (
                <small class="muted fleet-detail" title={say(detail)}>
                    {say(detail).split('\n')[0]}
                </small>
            )}
        </>
    );
}

export function Progress({ share, text }: { share: number; text: string }) {
    return (
        <label class="fleet-progress">
            {text}
            <progress value={share} />
        </label>
    );
}

/** The guest may not exist yet, or the user may not see it. */
export function GuestLink({ vmid, name }: { vmid?: number | string; name?: string }) {
    const guest = vmid ? findGuest(vmid) : undefined;
    if (!guest) return <>{name ?? vmid}</>;
    return <a href={`/guest/${vmid}`}>{name ?? `${guest.name} (${vmid})`}</a>;
}

export function LogLink({ task, name }: { task?: string; name?: string }) {
    if (!task) return null;
    return (
        <a href={placeOfTask(task)} aria-label={`${common('showLog')}: ${name}`}>
            {t('log')}
        </a>
    );
}
