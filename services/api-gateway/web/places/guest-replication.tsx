// The replication jobs of a guest.
import type { GuestProps } from './guest-tabs';
import { ReplicationJobs } from './replication-jobs';

export default function GuestReplication({ guest }: GuestProps) {
    return <ReplicationJobs vmid={guest.vmid} />;
}
