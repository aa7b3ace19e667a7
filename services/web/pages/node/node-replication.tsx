// The replication jobs of a node.
import { ReplicationJobs } from '../backup/replication-jobs';

export default function NodeReplication({ node }: { node: string }) {
    return <ReplicationJobs node={node} />;
}
