// The places and tabs that the search knows.
import { resourcesOf } from '../app/resources';
import { may, seesNodes } from '../app/rights';
import { matchRoute } from '../core/route';
import type { Resource } from '../core/resource';
import help from '../places/help.json';
import { tabsOfNode } from '../places/node-tabs';
import { addressOf, places } from '../places/places';
import { t } from '../texts/search';
import { listedPlaces } from './content';

const UPLOADED = ['iso', 'vztmpl', 'import'];
const MORE_TERMS: Record<string, string> = { '/create/pve': 'export 내보내기' };
/** The table of the help has a line for each tab but the first. */
const TABS = [
    '/access/users',
    '/mappings/pci',
    ...Object.keys(help).filter((key) => /^\/[\w-]+\/[\w-]+$/.test(key)),
];

export interface Destination {
    address: string;
    label: string;
    detail?: string;
    /** Further words that find it. */
    terms?: string;
}

function listPlaces(): Destination[] {
    const listed = listedPlaces();
    const own = listed.map((place) => ({
        address: addressOf(place),
        label: place.title!(),
        terms: `${addressOf(place)} ${MORE_TERMS[place.path] ?? ''}`,
    }));
    const tabs = [...new Set(TABS)].flatMap((address) => {
        const place = places.find(({ path }) => matchRoute(path, address));
        if (!place || !listed.includes(place) || addressOf(place) === address) return [];
        return [
            { address, label: t.known(address.replace(/.*\//, '')), detail: place.title!(), terms: address },
        ];
    });
    return [...own, ...tabs];
}

function listNodeTabs({ node }: Resource): Destination[] {
    return tabsOfNode(node).map(({ name, title }) => ({
        address: `/node/${node}/${name}`,
        label: title(),
        detail: node,
        terms: name,
    }));
}

function listStorageTabs({ name, node, content = '', shared }: Resource): Destination[] {
    const detail = shared || !seesNodes() ? name : `${name} · ${node}`;
    const mayUpload = may(`/storage/${name}`, 'Datastore.AllocateTemplate');
    return content.split(',').flatMap((type) => {
        const label = t.known(type);
        const address = `/storage/${encodeURIComponent(name)}/${type}?node=${node}`;
        const transfers = (['upload', 'download'] as const).map((action) => ({
            address: `${address}&action=${action}`,
            label: t(action, { what: label }),
            detail,
            terms: `${action} ${type}`,
        }));
        return [
            { address, label, detail, terms: type },
            ...(mayUpload && UPLOADED.includes(type) ? transfers : []),
        ];
    });
}

export function listDestinations(): Destination[] {
    const storages = new Map(
        resourcesOf('storage').map((storage) => [storage.shared ? storage.name : storage.id, storage]),
    );
    return [
        ...listPlaces(),
        ...[...storages.values()].flatMap(listStorageTabs),
        ...(seesNodes() ? resourcesOf('node').flatMap(listNodeTabs) : []),
    ];
}
