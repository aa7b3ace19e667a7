// Shows the place that the address names.
import { useLayoutEffect, useRef } from 'preact/hooks';
import { consoleSlots } from '../app/consoles';
import { connection, currentAtMs, refresh } from '../app/live';
import { loaded, resourcesOf } from '../app/resources';
import { isDesktopUser, may, permissions, seesNodes } from '../app/rights';
import { path } from '../app/router';
import { currentSite, isLocal } from '../app/site';
import { hasPlace, listedGuests } from '../app/sites';
import { matchRoute } from '../core/route';
import { firstRow } from '../core/tabs';
import { addressOf, places, type Place } from '../pages/places';
import { lazy } from '../ui/lazy';
import { Empty, Failure, Head, Skeleton, Tabs } from '../ui/parts';
import { t as common } from '../texts/common';
import { formatNumber, formatTime } from '../words/format';
import { t } from '../texts/frame';

const ConsoleHost = lazy(() => import('./console-host'), { quiet: true });
const PlacesRow = lazy(() => import('./places-row'), { quiet: true });
const SiteNote = lazy(() => import('./site-note'), { quiet: true });

/** The places that have a name and on which the user has a right. */
export function listedPlaces(): Place[] {
    return places.filter(
        (place) =>
            place.title &&
            (place.allows?.() ?? true) &&
            hasPlace(addressOf(place)) &&
            (!place.needs || place.needs.some((method) => may(method))),
    );
}

export function homeTitle(): string {
    if (!isLocal) return common('siteNamed', { site: currentSite });
    return seesNodes() ? common('datacenter') : t('myGuests');
}

function DatacenterHead({ current }: { current: Place }) {
    if (isDesktopUser.value) return <Head title={t('myDesktops')} />;
    const guests = seesNodes() ? resourcesOf('qemu', 'lxc') : listedGuests();
    const counts = {
        nodes: formatNumber(resourcesOf('node').length),
        running: formatNumber(guests.filter((guest) => guest.status === 'running').length),
        guests: formatNumber(guests.length),
    };
    const tabs = firstRow(listedPlaces(), addressOf)
        .filter((place) => place.tab)
        .map((place) => ({
            href: addressOf(place),
            label: (place.tabTitle ?? place.title!)(),
            current: place === current || addressOf(place) === current.under,
        }));
    const tab = current.under ?? current.path;
    return (
        <>
            <Head title={homeTitle()} detail={t(seesNodes() ? 'counts' : 'ownCounts', counts)} />
            <Tabs label={common('datacenter')} tabs={tabs} />
            {['/guests', '/tasks'].includes(tab) && (
                <PlacesRow key={tab} tab={tab} current={addressOf(current)} />
            )}
        </>
    );
}

/** Places can rely on the resources and the permissions: they are shown only when both have arrived. */
function Content() {
    if (!loaded.value || !permissions.value) return <Skeleton />;
    for (const place of places) {
        const params = matchRoute(place.path, path.value);
        if (!params || !hasPlace(path.value)) continue;
        return (
            <>
                {place.tab && !place.hasHead && <DatacenterHead current={place} />}
                <place.view key={place.path} params={params} />
            </>
        );
    }
    return (
        <>
            <Head title="Atoll" />
            <Empty title={common('notFound')}>
                <a href="/">{common('datacenter')}</a>
            </Empty>
        </>
    );
}

function ConnectionLoss() {
    if (connection.value !== 'lost') return null;
    const text = loaded.value
        ? t('lostSince', { time: formatTime(currentAtMs.value / 1000) })
        : common('noAnswer');
    return <Failure error={text} retry={() => void refresh()} />;
}

export function Main() {
    const element = useRef<HTMLElement>(null);
    useLayoutEffect(() => element.current!.scrollTo(0, 0), [path.value]);
    return (
        <main id="content" class={connection.value} tabIndex={-1} ref={element}>
            {!isLocal && <SiteNote />}
            <ConnectionLoss />
            <Content />
            {consoleSlots.value.length > 0 && <ConsoleHost />}
        </main>
    );
}
