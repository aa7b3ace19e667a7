// The second row of tabs in the backups of the datacenter.
import { may, mayAnywhere } from '../../app/rights';
import { isLocal } from '../../app/site';
import { SubtabLinks } from '../../forms/subtabs';
import { t } from '../../texts/backup-jobs';
import { t as places } from '../../texts/places';

export function BackupTabs({ current }: { current: string }) {
    const names = mayAnywhere('Sys.Audit') ? (['jobs', 'runs', 'uncovered', 'tests'] as const) : [];
    const links = [
        ...names.map((name) => ({ href: `/backup-jobs/${name}`, title: t(name) })),
        ...(mayAnywhere('VM.Backup', 'Datastore.Allocate')
            ? [{ href: '/backups', title: places('backups') }]
            : []),
        ...(mayAnywhere('VM.Replicate') ? [{ href: '/replication', title: places('replication') }] : []),
        ...(isLocal && may('/sites', 'Sys.Audit') ? [{ href: '/recovery', title: places('recovery') }] : []),
    ];
    if (names.length === 0) return null; // the first row then has these places
    return <SubtabLinks label={t('jobs')} links={links} current={current} />;
}
