// The second row of tabs in the backups of the datacenter.
import { may, mayAnywhere, seesBackupStores } from '../../app/rights';
import { isLocal } from '../../app/site';
import { FoldingTabs } from '../../forms/subtabs';
import { t } from '../../texts/backup-jobs';
import { t as places } from '../../texts/places';

const PROBES = {
    '/backup-jobs/runs': '/cluster/backup-info/runs',
    '/backup-jobs/tests': '/cluster/jobs/restore-test',
    '/recovery': '/cluster/recovery',
};

export function BackupTabs({ current }: { current: string }) {
    if (!mayAnywhere('Sys.Audit')) return null; // the first row then has these places
    const ofJobs = (name: 'jobs' | 'runs' | 'uncovered' | 'tests') => ({
        href: `/backup-jobs/${name}`,
        title: t(name),
    });
    const links = [
        ofJobs('jobs'),
        mayAnywhere('VM.Backup', 'Datastore.Allocate') && { href: '/backups', title: places('backups') },
        ofJobs('runs'),
        ofJobs('uncovered'),
        ofJobs('tests'),
        seesBackupStores() && { href: '/backup-stores', title: places('backupStores'), apart: true },
        seesBackupStores() && { href: '/backup-stores/s3', title: 'S3' },
        mayAnywhere('VM.Replicate') && { href: '/replication', title: places('replication'), apart: true },
        isLocal && may('/sites', 'Sys.Audit') && { href: '/recovery', title: places('recovery') },
    ].filter((link) => link !== false);
    return <FoldingTabs label={t('jobs')} links={links} probes={PROBES} current={current} />;
}
