// The second row of tabs in the access control of the datacenter: who, what they may do, and where they log in.
import { FoldingTabs } from '../../forms/subtabs';
import { t } from '../../texts/sections';

const GROUPS = [
    ['users', 'groups', 'tokens', 'factors'],
    ['permissions', 'roles', 'check'],
    ['realms', 'sync'],
] as const;

const PROBES = { '/access/sync': '/cluster/jobs/realm-sync' };

export function AccessTabs({ current }: { current: string }) {
    const links = GROUPS.flatMap((names) =>
        names.map((name, index) => ({
            href: `/access/${name}`,
            title: t(name),
            apart: index === 0,
            needs: name === 'sync' ? ('GET /cluster/jobs/realm-sync' as const) : undefined,
        })),
    );
    return <FoldingTabs label={t('access')} links={links} probes={PROBES} current={current} />;
}
