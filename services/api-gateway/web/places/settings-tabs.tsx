// The second row of tabs in the settings of the datacenter.
import { mayAnywhere } from '../app/rights';
import { SubtabLinks } from '../forms/subtabs';
import { t as mappings } from '../texts/mappings';
import { t as places } from '../texts/places';
import { t as sections } from '../texts/sections';

const MAPPING_KINDS = ['pci', 'usb', 'dir', 'cpu'] as const;

export function SettingsTabs({ current }: { current: string }) {
    const own = [
        { href: '/settings', title: sections('options') },
        { href: '/settings/metrics', title: places('metrics') },
        { href: '/settings/images', title: places('imageSources') },
        ...(mayAnywhere('Sys.Modify')
            ? [
                  { href: '/settings/acme', title: 'ACME' },
                  { href: '/settings/acme/dns', title: places('acmeDns') },
              ]
            : []),
    ];
    const mapped = MAPPING_KINDS.map((kind) => ({ href: `/mappings/${kind}`, title: mappings(kind) }));
    mapped.unshift({ href: '/notifications', title: places('notifications') });
    const links = [...(mayAnywhere('Sys.Audit') ? own : []), ...(mayAnywhere('Mapping.') ? mapped : [])];
    return <SubtabLinks label={places('settings')} links={links} current={current} />;
}
