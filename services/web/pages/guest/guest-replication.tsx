// The replication jobs of a guest.
import { CopyTabs } from './guest-copy-tabs';
import type { GuestProps } from './guest-tabs';
import { ReplicationJobs } from '../backup/replication-jobs';

export default function GuestReplication({ guest }: GuestProps) {
    return (
        <>
            <CopyTabs guest={guest} current="replication" />
            <ReplicationJobs vmid={guest.vmid} />
        </>
    );
}
