// The firewall of a node.
import { may } from '../../app/rights';
import { nodeScope } from '../firewall/firewall-scope';
import { ScopeViews, type Part } from '../firewall/firewall-views';

export default function NodeFirewall({ node }: { node: string }) {
    const log: Part[] = may('GET /nodes/{node}/firewall/log', { node }) ? ['log'] : [];
    return <ScopeViews scope={nodeScope(node)} parts={['status', 'rules', 'options', ...log, 'explain']} />;
}
