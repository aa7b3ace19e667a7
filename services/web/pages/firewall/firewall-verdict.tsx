// Shows a decision of the firewall.
import { Icon } from '../../ui/icon';
import { t } from '../../texts/firewall';

const OUTCOMES = new Map([
    ['ACCEPT', 'allowed'],
    ['DROP', 'dropped'],
    ['REJECT', 'rejected'],
    ['UNKNOWN', 'unknown'],
    ['policy DROP', 'droppedByPolicy'],
    ['policy REJECT', 'rejectedByPolicy'],
]);

/** Says what has happened to a packet. */
export function outcomeOf(decision = ''): string {
    return t.known(OUTCOMES.get(decision) ?? decision);
}

export function VerdictIcon({ action }: { action?: string }) {
    if (action === 'ACCEPT') return <Icon name="check" tone="ok" />;
    return action === 'DROP' || action === 'REJECT' ? (
        <Icon name="x" tone="bad" />
    ) : (
        <Icon name="warning" tone="warn" />
    );
}
