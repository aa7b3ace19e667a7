// The firewall of a guest.
import { lacksOn } from '../../app/rights';
import { guestScope } from '../firewall/firewall-scope';
import { ScopeViews, type Part } from '../firewall/firewall-views';
import type { GuestProps } from './guest-tabs';

export default function GuestFirewall({ guest }: GuestProps) {
    const log: Part[] = lacksOn(guest, 'GET ~/firewall/log') ? [] : ['log'];
    return (
        <ScopeViews
            scope={guestScope(guest)}
            parts={['status', 'rules', 'options', 'aliases', 'ipsets', ...log, 'explain']}
        />
    );
}
