// The network of the cluster: zones, vnets, routing and addresses.
import { may } from '../../app/rights';
import { query } from '../../app/router';
import { useFresh } from '../../forms/data';
import { FoldingTabs, Subtabs } from '../../forms/subtabs';
import type { Probe } from '../../forms/use-unused';
import type { Method } from '../../gen/api';
import { Loaded } from '../../ui/parts';
import { t } from '../../texts/network';
import { t as places } from '../../texts/places';
import { Addresses } from './network-addresses';
import { Controllers } from './network-controllers';
import { SDN, SdnContext, readSdn, useSdn } from './network-data';
import { Fabrics } from './network-fabrics';
import { PrefixLists, RouteMaps } from './network-filters';
import { Overview } from './network-overview';
import { PendingBar, Review } from './network-pending';
import { Ipams, NameServers } from './network-servers';
import { Vnets } from './network-vnets';
import { Zones } from './network-zones';
import type { PlaceProps } from '../places';
import './network.css';

const names = [
    'overview',
    'zones',
    'vnets',
    'addresses',
    'ipams',
    'dns',
    'controllers',
    'fabrics',
    'route-maps',
    'prefix-lists',
] as const;

const VIEWS = {
    overview: Overview,
    zones: Zones,
    vnets: Vnets,
    addresses: Addresses,
    ipams: Ipams,
    dns: NameServers,
    controllers: Controllers,
    fabrics: Fabrics,
    'route-maps': RouteMaps,
    'prefix-lists': PrefixLists,
};

function isAllowed(name: string): boolean {
    if (name === 'overview') return true;
    if (name === 'vnets' || name === 'addresses') return may('GET /cluster/sdn/vnets/{vnet}');
    return may(`GET /cluster/sdn/${name === 'fabrics' ? 'fabrics/all' : name}` as Method);
}

const PROBES: Record<string, Probe> = {
    '/network/ipams': [`${SDN}/ipams`, ({ type }) => type !== 'pve'],
    '/network/dns': `${SDN}/dns`,
};

function TabRow({ current }: { current: string }) {
    const { controllers, fabrics, routeRules, prefixLists } = useSdn();
    const lists: Record<string, unknown[] | undefined> = {
        controllers,
        fabrics,
        'route-maps': routeRules,
        'prefix-lists': prefixLists,
    };
    const links = names
        .filter(isAllowed)
        .map((name) => ({ href: `/network/${name}`, title: t(name), folded: lists[name]?.length === 0 }));
    return (
        <>
            <FoldingTabs probes={PROBES} label={places('network')} links={links} current={current} />
            <PendingBar />
        </>
    );
}

export default function Network({ params }: PlaceProps) {
    const tabs = names.map((name) => ({ name, view: VIEWS[name], title: t(name) }));
    return (
        <Loaded from={useFresh('sdn', readSdn)}>
            {(sdn) => (
                <SdnContext.Provider value={sdn}>
                    {query.value.get('action') === 'review' ? (
                        <Review />
                    ) : (
                        <Subtabs
                            label={places('network')}
                            base="/network"
                            tabs={tabs}
                            current={params.tab}
                            row={TabRow}
                        />
                    )}
                </SdnContext.Provider>
            )}
        </Loaded>
    );
}
