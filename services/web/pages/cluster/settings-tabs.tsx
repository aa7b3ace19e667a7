// The second row of tabs in the settings of the datacenter.
import { mayAnywhere } from '../../app/rights';
import { FoldingTabs, type SubtabLink } from '../../forms/subtabs';
import type { Probe } from '../../forms/use-unused';
import { t as places } from '../../texts/places';
import { t } from '../../texts/sections';
import { ACCESS_NEEDS } from '../places';

const PROBES: Record<string, Probe> = {
    '/settings/metrics': '/cluster/metrics/server',
    '/access/event-keys': '/cluster/events/keys',
    '/settings/acme': '/cluster/acme/account',
    '/settings/acme/dns': ['/cluster/acme/plugins', ({ type }) => type === 'dns'],
};

export function SettingsTabs({ current }: { current: string }) {
    const links: (SubtabLink & { needs: string[] })[] = [
        { href: '/settings', title: t('options'), needs: ['Sys.Audit'] },
        { href: '/settings/images', title: places('imageSources'), needs: ['Sys.Audit'] },
        { href: '/notifications/targets', title: places('notifications'), needs: ['Mapping.'], apart: true },
        { href: '/notifications/matchers', title: t('notificationRules'), needs: ['Mapping.'] },
        { href: '/settings/metrics', title: places('metrics'), needs: ['Sys.Audit'], apart: true },
        { href: '/access/event-keys', title: places('eventKeys'), needs: ACCESS_NEEDS },
        { href: '/settings/acme', title: 'ACME', needs: ['Sys.Modify'], apart: true },
        { href: '/settings/acme/dns', title: places('acmeDns'), needs: ['Sys.Modify'] },
    ];
    const listed = links.filter(({ needs }) => mayAnywhere(...needs));
    return <FoldingTabs probes={PROBES} label={places('settings')} links={listed} current={current} />;
}
