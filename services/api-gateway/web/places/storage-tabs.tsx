// The second row of tabs in the storage of the datacenter.
import { mayAnywhere } from '../app/rights';
import { SubtabLinks } from '../forms/subtabs';
import { t as places } from '../texts/places';
import { t as sections } from '../texts/sections';

export function StorageTabs({ current }: { current: string }) {
    if (!mayAnywhere('Datastore.') || !mayAnywhere('Sys.Audit')) return null;
    const links = [
        { href: '/storage', title: sections('storages') },
        { href: '/ceph', title: 'Ceph' },
    ];
    return <SubtabLinks label={places('storage')} links={links} current={current} />;
}
