// The icons and marks that stand beside the name of a guest or node.
import { busyGuests } from '../app/busy-guests';
import type { Guest, Resource } from '../core/resource';
import { t as common } from '../texts/common';
import { t } from '../texts/guest-marks';
import { Icon, Spinner, StateIcon } from './icon';

const HA_TROUBLE = ['error', 'fence', 'recovery'];

/** The state and the kind. */
export function GuestIcons({ guest }: { guest: Guest }) {
    return (
        <>
            {busyGuests.value.has(guest.id) ? <Spinner /> : <StateIcon resource={guest} />}
            <Icon name={guest.type} tone="off kind" />
        </>
    );
}

export function describeLock(lock: string): string {
    return lock === 'suspended' ? t('hibernated') : t('locked', { reason: t.known(lock) });
}

export function GuestMarks({ guest: { lock, hastate } }: { guest: Guest }) {
    const lockText = lock && describeLock(lock);
    const haText = hastate && t('ha', { state: t.known(hastate) });
    return (
        <>
            {lock && (
                <span class="mark warn" role="img" aria-label={lockText} title={lockText}>
                    <Icon name={lock === 'suspended' ? 'moon' : 'lock'} />
                </span>
            )}
            {hastate && (
                <span class="mark badge" role="img" aria-label={haText} title={haText}>
                    {HA_TROUBLE.includes(hastate) && <Icon name="warning" tone="bad" />}
                    HA
                </span>
            )}
        </>
    );
}

export function MaintenanceMark({ node }: { node?: Resource }) {
    return node?.maintenance ? <span class="mark badge warn">{common('maintenance')}</span> : null;
}
