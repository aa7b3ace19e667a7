// The top bar.
import { session } from '../app/api';
import { isDesktopUser, may, mayCreateGuests } from '../app/rights';
import { go } from '../app/router';
import { logOut } from '../app/session';
import { phone, systemIsDark, theme } from '../app/settings';
import { currentSite, isLocal } from '../app/site';
import { hasPlace } from '../app/sites';
import { MANUAL } from '../core/help';
import { atSite, LOCAL } from '../core/site';
import { addressOf } from '../pages/places';
import { Icon, Logo } from '../ui/icon';
import { Menu, type MenuItem } from '../ui/menu';
import { notifyError } from '../ui/notices';
import { t as common } from '../texts/common';
import { t } from '../texts/frame';
import { t as placeNames } from '../texts/places';
import { homeTitle, listedPlaces } from './content';
import { otherLanguages } from './login';
import { Search } from './search';

function switchTheme(): void {
    const dark = theme.value === 'auto' ? systemIsDark.value : theme.value === 'dark';
    theme.value = dark ? 'light' : 'dark';
}

function accountItems(): MenuItem[] {
    return [
        { icon: 'user', label: placeNames('me'), run: () => go('/me') },
        { icon: 'moon', label: t('switchTheme'), run: switchTheme },
        ...otherLanguages().map((item) => ({ icon: 'globe' as const, ...item })),
        { icon: 'keyboard', label: placeNames('keys'), run: () => go('/keys') },
        { icon: 'book', label: t('manual'), run: () => void open(MANUAL, '_blank', 'noopener') },
        {
            icon: 'power',
            label: t('logOut'),
            run: () => logOut().catch((error) => notifyError(error, t('logOut'))),
        },
    ];
}

function createItems(): MenuItem[] {
    return listedPlaces()
        .map((place) => ({ address: addressOf(place), label: place.title!() }))
        .filter(({ address }) => address.startsWith('/create/'))
        .map(({ address, label }) => ({
            icon: address.endsWith('ct') ? 'lxc' : 'qemu',
            label,
            run: () => go(address),
        }));
}

function fleetItems(): MenuItem[] {
    if (!hasPlace('/fleets') || !may('POST /cluster/fleets')) return [];
    const forms = [
        ['/fleets', 'newFleet'],
        ['/desktop-pools', 'newDesktopPool'],
        ['/kubernetes', 'newKubernetes'],
    ] as const;
    return forms.map(([place, key]) => ({
        icon: 'copy',
        label: t(key),
        group: 1,
        run: () => go(`${place}?add=1`),
    }));
}

export function Top() {
    return (
        <header class={isLocal ? 'top' : 'top far'}>
            <a class="btn skip" href="#content">
                {t('skip')}
            </a>
            <a class="brand" href={isLocal ? '/' : atSite(LOCAL, '/')} aria-label="Atoll">
                <Logo />
                <span class="desktop">Atoll</span>
            </a>
            {!isLocal && (
                <a class="site-mark" href="/">
                    <Icon name="globe" />
                    <span class="ellipsis">{phone.value ? currentSite : homeTitle()}</span>
                </a>
            )}
            {isDesktopUser.value ? (
                <span class="grow" />
            ) : (
                <>
                    <Search />
                    <span class="grow desktop" />
                    <a class="btn bare desktop" href="/guests">
                        <Icon name="list" />
                        {common('guests')}
                    </a>
                    <a class="btn bare desktop" href={MANUAL} target="_blank">
                        <Icon name="book" />
                        {t('manual')}
                    </a>
                </>
            )}
            {mayCreateGuests() && (
                <Menu
                    label={common('create')}
                    icon="plus"
                    kind="main"
                    text
                    items={() => [...createItems(), ...fleetItems()]}
                />
            )}
            <Menu label={session.value?.username ?? ''} icon="user" text items={accountItems} />
        </header>
    );
}
