// The replication jobs of the datacenter.
import { ReplicationJobs } from './replication-jobs';

export default function Replication() {
    return <ReplicationJobs />;
}
