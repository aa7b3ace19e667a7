// The second row of tabs in the access control of the datacenter.
import { may, mayAnywhere } from '../app/rights';
import { SubtabLinks } from '../forms/subtabs';
import { t as eventWords } from '../texts/event-keys';
import { t } from '../texts/sections';
import { ACCESS_NEEDS } from './places';

export function AccessTabs({ current }: { current: string }) {
    const names = ['users', 'groups', 'roles', 'tokens', 'permissions', 'factors', 'realms', 'sync'] as const;
    const own = [
        ...names.map((name) => ({ href: `/access/${name}`, title: t(name) })),
        { href: '/access/event-keys', title: eventWords('title') },
        { href: '/access/check', title: t('check') },
        ...(may('/', 'Sys.Syslog') ? [{ href: '/access/audit', title: t('audit') }] : []),
    ];
    const links = [
        ...(mayAnywhere(...ACCESS_NEEDS) ? own : []),
        ...(mayAnywhere('Pool.') ? [{ href: '/pools', title: t('pools') }] : []),
    ];
    return <SubtabLinks label={t('access')} links={links} current={current} />;
}
