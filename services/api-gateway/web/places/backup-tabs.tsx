// The second row of tabs in the backups of the datacenter.
import { mayAnywhere } from '../app/rights';
import { SubtabLinks } from '../forms/subtabs';
import { t } from '../texts/backup-jobs';
import { t as places } from '../texts/places';

export function BackupTabs({ current }: { current: string }) {
    const names = mayAnywhere('Sys.Audit') ? (['jobs', 'runs', 'uncovered', 'tests'] as const) : [];
    const links = [
        ...names.map((name) => ({ href: `/backup-jobs/${name}`, title: t(name) })),
        ...(mayAnywhere('VM.Replicate') ? [{ href: '/replication', title: places('replication') }] : []),
    ];
    return <SubtabLinks label={t('jobs')} links={links} current={current} />;
}
