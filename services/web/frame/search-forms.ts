// The settings, forms and actions that the search knows. They need the description of the API, so they load later.
import { resourcesOf } from '../app/resources';
import { may, seesNodes } from '../app/rights';
import { hasPlace } from '../app/sites';
import { groupOf } from '../core/guest/guest-config';
import { placeOf, type Guest } from '../core/resource';
import type { Field } from '../core/schema';
import { beginsWords } from '../core/search';
import { keysOf, labelOf, partsOf, schemaOf } from '../forms/schema';
import { optionNames } from '../pages/cluster/cluster-options';
import { plainNames } from '../pages/guest/guest-config';
import { nodeMenu } from '../pages/node/node-actions';
import { storageGroups } from '../pages/storage/storage-cards';
import { t as forms } from '../texts/forms';
import { t as labels } from '../texts/labels';
import { t as places } from '../texts/places';
import { t as things } from '../texts/things';
import { notify } from '../ui/notices';
import { termsOf, type Destination } from './search-places';

/** A setting is also found by its name in the API, by its English label, and by its parts. */
function wordsFor(name: string, field?: Field): string {
    const own = [name, ...Object.keys(partsOf(field)).map((part) => `${name}.${part}`)];
    const words = own.flatMap((one) => [
        labelOf(one),
        ...keysOf(one).map((key) => labels.english[key] ?? ''),
    ]);
    return [name, ...words, termsOf(`setting ${name}`)].join(' ');
}

function listClusterSettings(): Destination[] {
    if (!may('PUT /cluster/options')) return [];
    const { fields } = schemaOf('PUT /cluster/options');
    return optionNames().map((name) => ({
        address: `/settings?edit=${name}`,
        label: labelOf(name),
        detail: places('settings'),
        terms: wordsFor(name, fields[name]),
    }));
}

function listNewStorages(): Destination[] {
    if (!may('POST /storage')) return [];
    return storageGroups()
        .flatMap(({ types }) => types)
        .map(({ value, label }) => ({
            address: `/storage?add=${value}`,
            label: forms('newOfType', { title: things('storageNew'), type: label }),
            terms: `${value} ${termsOf('add')} storage`,
        }));
}

function listNewEntries(): Destination[] {
    const entries = [
        ['/access/users', 'userNew', 'POST /access/users'],
        ['/pools', 'poolNew', 'POST /pools'],
        ['/backup-jobs', 'backupJobNew', 'POST /cluster/backup'],
        ['/fleets', 'fleetNew', 'POST /cluster/fleets'],
        ['/desktop-pools', 'desktopPoolNew', 'POST /cluster/desktops'],
        ['/kubernetes', 'kubernetesNew', 'POST /cluster/kubernetes'],
    ] as const;
    return entries
        .filter(([place, , method]) => hasPlace(place) && may(method))
        .map(([place, key]) => ({
            address: `${place}?add=1`,
            label: things(key),
            terms: `${things.english[key]} ${termsOf('add')}`,
        }));
}

/** The name of a node alone finds none of its actions. */
function listNodeActions(words: string[]): Destination[] {
    return (seesNodes() ? resourcesOf('node') : [])
        .filter(({ node }) => !beginsWords(words, node))
        .flatMap(({ node }) =>
            nodeMenu(node).map(({ name, icon, label, refusal, run }) => ({
                address: '',
                icon,
                label,
                detail: node,
                terms: termsOf(`action ${name}`),
                run: refusal ? () => void notify(refusal) : run,
            })),
        );
}

export function listFormDestinations(words: string[]): Destination[] {
    return [...listClusterSettings(), ...listNewStorages(), ...listNewEntries(), ...listNodeActions(words)];
}

export function listGuestSettings(guest: Guest): Destination[] {
    return plainNames(guest).flatMap((name) => {
        const group = groupOf(guest.type, name);
        const address = `${placeOf(guest)}/${group}${group === 'hardware' ? '' : `?edit=${name}`}`;
        return group === 'hidden' ? [] : [{ address, label: labelOf(name), terms: wordsFor(name) }];
    });
}
