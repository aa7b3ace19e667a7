// Finds what the search offers: resources, actions on guests, places and tabs. search-texts.tsx adds notes and the manual.
import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { guestActions, guestMenu, refusalFor } from '../app/guest-actions';
import { findGuest, resourcesOf } from '../app/resources';
import { seesNodes } from '../app/rights';
import { go, path } from '../app/router';
import { currentSite, isLocal, withSite } from '../app/site';
import { othersOf } from '../app/sites';
import { makeFilter, searchResources } from '../core/filter';
import { addressesOf, isGuest, placeOf, type Guest, type Resource } from '../core/resource';
import { beginsWords, findEntries, findMistyped, splitPhrase, wordsOf } from '../core/search';
import { guestTabs } from '../pages/guest/guest-tabs';
import { GuestIcons } from '../ui/guest-marks';
import { Icon, StateIcon } from '../ui/icon';
import { notify } from '../ui/notices';
import { t as frame } from '../texts/frame';
import { t } from '../texts/search';
import { listDestinations, termsOf, type Destination } from './search-places';
import { textHits } from './search-texts';

const MAX_RESOURCES = 8;
const MAX_OBJECTS = 4;
const MAX_OTHERS = 8;

const MAX_SETTINGS = 3;

const later = signal<typeof import('./search-forms') | undefined>(undefined);
import('./search-forms').then((module) => (later.value = module), console.warn);

export interface Hit {
    icon: ComponentChildren;
    label: string;
    detail?: string;
    run: () => void;
}

function resourceHit(resource: Resource): Hit {
    const hit = { label: resource['display-name'] ?? resource.name, run: () => go(placeOf(resource)) };
    if (resource.type === 'pool')
        return {
            ...hit,
            icon: <Icon name="list" tone="off" />,
            detail: [resource.site, t('pool')].filter(Boolean).join(' · '),
        };
    const details = [
        resource.site ?? (!isLocal && currentSite),
        resource.vmid,
        addressesOf(resource)[0],
        resource.type !== 'node' && seesNodes() && resource.node,
    ];
    const icon = isGuest(resource) ? <GuestIcons guest={resource} /> : <StateIcon resource={resource} />;
    return { ...hit, icon, detail: details.filter(Boolean).join(' · ') };
}

/** A user without Pool.Audit knows pools only from their guests. */
function listPools(guests: Resource[]): Resource[] {
    const pools = new Map(resourcesOf('pool').map((pool) => [pool.name, pool]));
    for (const guest of guests) {
        if (guest.pool && !pools.has(guest.pool))
            pools.set(guest.pool, {
                ...guest,
                type: 'pool',
                name: guest.pool,
                vmid: 0,
                tags: '',
                ip: '',
                mac: '',
            });
    }
    return [...pools.values()];
}

function placeHit({ address, label, detail, icon = 'move', run = () => go(address) }: Destination): Hit {
    return { icon: <Icon name={icon} tone="off" />, label, detail, run };
}

/** Returns the actions and the tabs of a guest that the words name. */
function guestHits(guest: Guest, actions: string[], verb: string[]): Hit[] {
    const detail = withSite(guest.vmid, guest.site);
    const items = guestMenu([guest], actions).map(({ icon, label, refusal, run }) => ({
        icon: <Icon name={icon} />,
        label: `${label}: ${guest.name}`,
        detail,
        run: refusal ? () => void notify(refusal) : run,
    }));
    const tabs = guestTabs
        .filter(({ name, title }) => beginsWords(verb, `${title(guest)} ${termsOf(`guest ${name}`)}`))
        .filter(({ applies, needs }) => (applies?.(guest) ?? true) && (!needs || !refusalFor(guest, needs)))
        .map(({ name, title }) =>
            placeHit({
                address: `${placeOf(guest)}/${name}`,
                label: `${guest.name} › ${title(guest)}`,
                detail,
            }),
        );
    const settings = findEntries(later.value?.listGuestSettings(guest) ?? [], verb)
        .slice(0, MAX_SETTINGS)
        .map(({ address, label }) => placeHit({ address, label: `${guest.name} › ${label}`, detail }));
    return [...items, ...tabs, ...settings];
}

/** The tab Console stands for its action, which fits only a running guest. */
function actionsNamed(verb: string[]): string[] {
    return guestActions
        .filter(({ name, label }) => name !== 'console' && beginsWords(verb, `${name} ${label()}`))
        .map(({ name }) => name);
}

/** "start web" and "web hardware". On the page of a guest, "start" is enough. */
function phraseHits(words: string[], guests: Resource[]): Hit[] {
    const shown = findGuest(/^\/guest\/(\d+)/.exec(path.peek())?.[1] ?? '');
    const hits = splitPhrase(words).flatMap(({ verb, object }) => {
        const actions = actionsNamed(verb);
        const named = searchResources(guests, object, Infinity) as Guest[];
        const found: Hit[] = [];
        if (
            !actions.length &&
            !named.slice(0, MAX_OBJECTS).some((guest) => guestHits(guest, [], verb).length)
        )
            return found;
        // Many guests may match, and only a few be in a state that fits.
        for (const guest of named) if (found.push(...guestHits(guest, actions, verb)) >= MAX_OBJECTS) break;
        return found;
    });
    return shown ? [...hits, ...guestHits(shown, actionsNamed(words), words)] : hits;
}

/** A guess leads only to places, never to an action. */
function mistypedHits(words: string[], resources: Resource[], destinations: Destination[]): Hit[] {
    const named = resources.map((resource) => ({
        label: resource.name,
        terms: resource.plainName,
        resource,
    }));
    const places = destinations.filter(({ address }) => address);
    return [
        ...findMistyped(named, words)
            .slice(0, MAX_OBJECTS)
            .map(({ resource }) => resourceHit(resource)),
        ...findMistyped(places, words).slice(0, MAX_OTHERS).map(placeHit),
    ];
}

export function findHits(text: string): Hit[] {
    const { deleted, notes, manual } = textHits(text);
    if (!text) return [];
    const words = wordsOf(text);
    const own = resourcesOf('qemu', 'lxc');
    const guests = own.concat(othersOf('qemu', 'lxc'));
    const others = [
        ...resourcesOf('storage', seesNodes() ? 'node' : ''),
        ...listPools(own),
        ...othersOf('storage', 'node', 'pool'),
    ];
    const destinations = [...listDestinations(), ...(later.value?.listFormDestinations(words) ?? [])];
    const resources = [...guests, ...others];
    const exact = [
        ...searchResources(resources, text, MAX_RESOURCES).map(resourceHit),
        ...phraseHits(words, guests).slice(0, MAX_OTHERS),
        ...findEntries(destinations, words).slice(0, MAX_OTHERS).map(placeHit),
        ...deleted,
    ];
    const list = {
        icon: <Icon name="list" tone="off" />,
        label: frame('searchGuests', { text }),
        run: () => go(`/guests?q=${encodeURIComponent(text)}`),
    };
    return [
        ...(exact.length > 0 ? exact : mistypedHits(words, resources, destinations)),
        ...(guests.some(makeFilter(text)) ? [list, ...notes, ...manual] : [...notes, ...manual, list]),
    ];
}
