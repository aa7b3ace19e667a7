// The second row of tabs in the access control of the datacenter: who, what they may do, and where they log in.
import { may } from '../../app/rights';
import { SubtabLinks } from '../../forms/subtabs';
import { t } from '../../texts/sections';

const GROUPS = [
    ['users', 'groups', 'tokens', 'factors'],
    ['permissions', 'roles', 'check'],
    ['realms', 'sync'],
    ['audit'],
] as const;

export function AccessTabs({ current }: { current: string }) {
    const links = GROUPS.flatMap((names) =>
        names.map((name, index) => ({ href: `/access/${name}`, title: t(name), apart: index === 0 })),
    );
    const listed = links.filter(({ href }) => href !== '/access/audit' || may('/', 'Sys.Syslog'));
    return <SubtabLinks label={t('access')} links={listed} current={current} />;
}
