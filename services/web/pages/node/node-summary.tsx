// The summary of a node.
import { may } from '../../app/rights';
import { History } from '../../charts/history';
import { NodeStatus } from './node-status';

export default function NodeSummary({ node }: { node: string }) {
    return (
        <div class="page">
            <NodeStatus node={node} />
            {may('GET /nodes/{node}/rrddata', { node }) && <History kind="node" of={{ node }} />}
        </div>
    );
}
