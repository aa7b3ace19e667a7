// The second row of tabs in the backups of the datacenter.
import { may } from '../../app/rights';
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
    if (!may('GET /cluster/backup')) return null; // the first row then has these places
    const ofJobs = (name: 'jobs' | 'runs' | 'uncovered' | 'tests') => ({
        href: `/backup-jobs/${name}`,
        title: t(name),
    });
    const seesStores = may('GET /nodes/{node}/backup-stores/{store}');
    const links = [
        ofJobs('jobs'),
        may('GET /cluster/backup-info/guests') && { href: '/backups', title: places('backups') },
        ofJobs('runs'),
        ofJobs('uncovered'),
        ofJobs('tests'),
        seesStores && { href: '/backup-stores', title: places('backupStores'), apart: true },
        seesStores && may('GET /nodes/{node}/s3-endpoints') && { href: '/backup-stores/s3', title: 'S3' },
        may('POST /cluster/replication') && {
            href: '/replication',
            title: places('replication'),
            apart: true,
        },
        isLocal && may('GET /cluster/recovery') && { href: '/recovery', title: places('recovery') },
    ].filter((link) => link !== false);
    return <FoldingTabs label={t('jobs')} links={links} probes={PROBES} current={current} />;
}
