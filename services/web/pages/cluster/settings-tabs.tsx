// The second row of tabs in the settings of the datacenter.
import { FoldingTabs, type SubtabLink } from '../../forms/subtabs';
import type { Probe } from '../../forms/use-unused';
import { t as places } from '../../texts/places';
import { t } from '../../texts/sections';

const PROBES: Record<string, Probe> = {
    '/settings/metrics': '/cluster/metrics/server',
    '/access/event-keys': '/cluster/events/keys',
    '/settings/acme': '/cluster/acme/account',
    '/settings/acme/dns': ['/cluster/acme/plugins', ({ type }) => type === 'dns'],
};

export function SettingsTabs({ current }: { current: string }) {
    const links: SubtabLink[] = [
        { href: '/settings', title: t('options'), needs: 'GET /cluster/options' },
        { href: '/settings/images', title: places('imageSources'), needs: 'GET /cluster/image-sources' },
        {
            href: '/notifications/targets',
            title: places('notifications'),
            needs: 'GET /cluster/notifications/targets',
            apart: true,
        },
        {
            href: '/notifications/matchers',
            title: t('notificationRules'),
            needs: 'GET /cluster/notifications/matchers',
        },
        {
            href: '/settings/metrics',
            title: places('metrics'),
            needs: 'GET /cluster/metrics/server',
            apart: true,
        },
        { href: '/access/event-keys', title: places('eventKeys'), needs: 'GET /cluster/events/keys' },
        { href: '/settings/acme', title: 'ACME', needs: 'GET /cluster/acme/account/{name}', apart: true },
        { href: '/settings/acme/dns', title: places('acmeDns'), needs: 'GET /cluster/acme/plugins' },
    ];

    return <FoldingTabs probes={PROBES} label={places('settings')} links={links} current={current} />;
}
