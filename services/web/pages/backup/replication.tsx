// The replication jobs of the datacenter.
import { BackupTabs } from './backup-tabs';
import { ReplicationJobs } from './replication-jobs';

export default function Replication() {
    return (
        <>
            <BackupTabs current="/replication" />
            <ReplicationJobs />
        </>
    );
}
