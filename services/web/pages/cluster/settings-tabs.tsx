// The second row of tabs in the settings of the datacenter.
import { mayAnywhere } from '../../app/rights';
import { SubtabLinks, type SubtabLink } from '../../forms/subtabs';
import { t as places } from '../../texts/places';
import { t } from '../../texts/sections';
import { ACCESS_NEEDS } from '../places';

export function SettingsTabs({ current }: { current: string }) {
    const links: (SubtabLink & { needs: string[] })[] = [
        { href: '/settings', title: t('options'), needs: ['Sys.Audit'] },
        { href: '/settings/images', title: places('imageSources'), needs: ['Sys.Audit'] },
        { href: '/notifications/targets', title: places('notifications'), needs: ['Mapping.'], apart: true },
        { href: '/notifications/matchers', title: t('notificationRules'), needs: ['Mapping.'] },
        { href: '/notifications/deliveries', title: t('deliveries'), needs: ['Mapping.'] },
        { href: '/settings/metrics', title: places('metrics'), needs: ['Sys.Audit'], apart: true },
        { href: '/access/event-keys', title: places('eventKeys'), needs: ACCESS_NEEDS },
        { href: '/settings/acme', title: 'ACME', needs: ['Sys.Modify'], apart: true },
        { href: '/settings/acme/dns', title: places('acmeDns'), needs: ['Sys.Modify'] },
        { href: '/changes', title: places('changes'), needs: ['Sys.Audit'], apart: true },
    ];
    const listed = links.filter(({ needs }) => mayAnywhere(...needs));
    return <SubtabLinks label={places('settings')} links={listed} current={current} />;
}
