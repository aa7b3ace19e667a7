// The firewall of a guest.
import { may } from '../../app/rights';
import { guestScope } from '../firewall/firewall-scope';
import { ScopeViews, type Part } from '../firewall/firewall-views';
import type { GuestProps } from './guest-tabs';

export default function GuestFirewall({ guest }: GuestProps) {
    const log: Part[] = may(`/vms/${guest.vmid}`, 'VM.Console') ? ['log'] : [];
    return (
        <ScopeViews
            scope={guestScope(guest)}
            parts={['status', 'rules', 'options', 'aliases', 'ipsets', ...log, 'explain']}
        />
    );
}
