// The places and tabs that the search knows.
import { resourcesOf } from '../app/resources';
import { may, seesNodes } from '../app/rights';
import { go } from '../app/router';
import { hasPlace, sites } from '../app/sites';
import { matchRoute } from '../core/route';
import type { Resource } from '../core/resource';
import type { Findable } from '../core/search';
import { atSite } from '../core/site';
import help from '../pages/help.json';
import { tabsOfNode } from '../pages/node/node-tabs';
import { addressOf, places } from '../pages/places';
import { t as common } from '../texts/common';
import { t } from '../texts/search';
import { t as terms } from '../texts/terms';
import type { IconName } from '../ui/icon';
import { notify } from '../ui/notices';
import { listedPlaces } from './content';

const WISHES = {
    restore: '/backups',
    undo: '/changes',
    undelete: '/bin',
    snapshot: '/guests',
    migrate: '/guests',
};
const UPLOADED = ['iso', 'vztmpl', 'import'];
/** The table of the help has a line for each tab but the first. */
const TABS = [
    '/access/users',
    '/mappings/pci',
    '/settings/acme/dns',
    ...Object.keys(help).filter((key) => /^\/[\w-]+\/[\w-]+$/.test(key)),
];

export interface Destination extends Findable {
    address: string;
    /** An action has these in place of an address. */
    icon?: IconName;
    run?: () => void;
}

/** Returns the key, and the words that administrators use for it, in English and in the user's language. */
export function termsOf(key: string): string {
    const name = key.replace(/^\w+ /, '');
    return terms.has(key) ? `${name} ${terms.english[key]} ${terms.known(key)}` : name;
}

function listPlaces(): Destination[] {
    const listed = listedPlaces();
    const own = listed.map((place) => ({
        address: addressOf(place),
        label: place.title!(),
        terms: `${termsOf(addressOf(place))} ${place.tabTitle?.() ?? ''}`,
    }));
    const tabs = [...new Set(TABS)].flatMap((address) => {
        const place = places.find(({ path }) => matchRoute(path, address));
        if (!place || !listed.includes(place) || addressOf(place) === address) return [];
        return [
            {
                address,
                label: t.known(t.has(address) ? address : address.replace(/.*\//, '')),
                detail: place.title!(),
                terms: termsOf(address),
            },
        ];
    });
    return [...own, ...tabs];
}

/** What people want to do, with the place for it. Some first need a guest, and a notice then tells the next step. */
function listWishes(): Destination[] {
    const listed = listedPlaces().map(addressOf);
    return Object.entries(WISHES)
        .filter(([, address]) => listed.includes(address))
        .map(([name, address]) => ({
            address,
            label: t.known(`wish ${name}`),
            terms: termsOf(`wish ${name}`),
            run: () => {
                go(address);
                if (t.has(`next ${name}`)) notify(t.known(`next ${name}`));
            },
        }));
}

function listNodeTabs({ node }: Resource): Destination[] {
    return tabsOfNode(node).map(({ name, title }) => ({
        address: `/node/${node}/${name}`,
        label: title(),
        detail: node,
        terms: termsOf(`node ${name}`),
    }));
}

function listStorageTabs({ name, node, content = '', shared }: Resource): Destination[] {
    const detail = shared || !seesNodes() ? name : `${name} · ${node}`;
    const mayUse = (action: string) =>
        may(`POST /nodes/{node}/storage/{storage}/${action === 'upload' ? 'upload' : 'download-url'}`, {
            node,
            storage: name,
        });
    return content.split(',').flatMap((type) => {
        const label = t.known(type);
        const address = `/storage/${encodeURIComponent(name)}/${type}?node=${node}`;
        const transfers = (['upload', 'download'] as const).filter(mayUse).map((action) => ({
            address: `${address}&action=${action}`,
            label: t(action, { what: label }),
            detail,
            terms: `${action} ${type}`,
        }));
        return [{ address, label, detail, terms: type }, ...(UPLOADED.includes(type) ? transfers : [])];
    });
}

export function listDestinations(): Destination[] {
    const storages = new Map(
        resourcesOf('storage').map((storage) => [storage.shared ? storage.name : storage.id, storage]),
    );
    return [
        ...listWishes(),
        ...listPlaces(),
        ...sites.value.map(({ site, comment }) => ({
            address: atSite(site, '/'),
            label: common('siteNamed', { site }),
            terms: comment,
        })),
        ...[...storages.values()].flatMap(listStorageTabs),
        ...(seesNodes() ? resourcesOf('node').flatMap(listNodeTabs) : []),
    ].filter(({ address }) => hasPlace(address));
}
