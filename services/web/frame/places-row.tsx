// The second row of a tab of the datacenter whose views are all places of their own.
import { FoldingTabs } from '../forms/subtabs';
import type { Probe } from '../forms/use-unused';
import { addressOf } from '../pages/places';
import { listedPlaces } from './content';

const PROBES: Record<string, Probe> = {
    '/fleets': ['/cluster/fleets', ({ type }) => type === 'plain'],
    '/desktop-pools': ['/cluster/fleets', ({ type }) => type === 'desktop'],
    '/kubernetes': '/cluster/kubernetes',
};

export default function PlacesRow({ tab, current }: { tab: string; current: string }) {
    const links = listedPlaces()
        .filter((place) => (place.under ?? place.path) === tab)
        .map((place) => ({ href: addressOf(place), title: place.title!() }));
    if (links.length < 2) return null;
    return <FoldingTabs label={links[0].title} links={links} probes={PROBES} current={current} />;
}
