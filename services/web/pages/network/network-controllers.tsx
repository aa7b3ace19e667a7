// The controllers: EVPN, BGP and IS-IS.
import { call } from '../../app/api';
import { may } from '../../app/rights';
import { useLoad } from '../../app/use-api';
import { ofOtherTypes } from '../../core/form-layout';
import { splitList, type Values } from '../../core/schema';
import { kept, routeMapNames, type Sdn } from '../../core/network/sdn';
import { Radios } from '../../forms/radios';
import type { FormSpec } from '../../forms/use-form';
import { t as common } from '../../texts/common';
import { t as network } from '../../texts/network';
import { controllerTexts } from '../../texts/network-inputs';
import { t } from '../../texts/routing';
import { SDN, onlineNodes, useSdn } from './network-data';
import { PendingSection, requiredInputs } from './network-section';

const TYPES = ['evpn', 'bgp', 'isis'] as const;
const OF_BGP = ['asn', 'peers', 'route-map-in', 'route-map-out'];
const SETTINGS = {
    evpn: [...OF_BGP, 'fabric', 'nodes', 'bgp-mode', 'peer-group-name'],
    bgp: [...OF_BGP, 'node', 'ebgp', 'ebgp-multihop', 'bgp-multipath-as-path-relax', 'loopback'],
    isis: ['node', 'isis-domain', 'isis-net', 'isis-ifaces', 'loopback'],
};
const REQUIRED = ['asn', 'peers', 'node', 'isis-domain', 'isis-net', 'isis-ifaces'];
const PRIVATE_ASN = '65000';

function controllerForm(sdn: Sdn, addresses: string[], controller?: Values): Partial<FormSpec> {
    const options = TYPES.map((value) => ({ value, label: t(value), detail: t(`${value}About`) }));
    const fabrics = kept(sdn.fabrics).map(({ id }) => id);
    const propose = ({ type = 'evpn' }: Values) => ({
        type,
        asn: PRIVATE_ASN,
        peers: type === 'evpn' ? addresses.join(',') : '',
        node: onlineNodes()[0] ?? '',
    });
    return {
        ...controllerTexts(),
        first: [
            'type',
            'controller',
            'node',
            'asn',
            'fabric',
            'peers',
            'ebgp',
            'isis-domain',
            'isis-net',
            'isis-ifaces',
        ],
        initial: controller ? undefined : propose,
        extra: requiredInputs(`POST ${SDN}/controllers`, REQUIRED),
        absent: ({ type, fabric }) => [
            ...ofOtherTypes(SETTINGS, type),
            ...(type === 'evpn' && fabric ? ['peers'] : []),
            ...(fabrics.length === 0 ? ['fabric'] : []),
        ],
        controls: { type: (input) => <Radios {...input} options={options} /> },
        choices: { fabric: fabrics, 'route-map-in': routeMapNames(sdn), 'route-map-out': routeMapNames(sdn) },
    };
}

function describePeers(controller: Values): string {
    if (controller.fabric) return network('overFabric', { name: controller.fabric });
    return splitList(controller.peers || controller['isis-ifaces'] || '').join(', ');
}

export function Controllers() {
    const sdn = useSdn();
    const addresses = (
        useLoad('status', async () => (may('GET /cluster/status') ? call('GET /cluster/status', {}) : []))
            .data ?? []
    ).flatMap(({ type, ip }) => (type === 'node' && ip) || []);
    return (
        <PendingSection
            thing="controller"
            kind="controllers"
            title={network('controllers')}
            addTitle={network('newController')}
            api={`${SDN}/controllers`}
            item={`${SDN}/controllers/{controller}`}
            columns={[
                { title: common('name'), cell: ({ controller }) => controller },
                { title: common('type'), cell: ({ type }) => t.known(type) },
                { title: 'ASN', cell: ({ asn }) => asn, minor: true },
                {
                    title: common('nodes'),
                    cell: ({ node, nodes = '' }) =>
                        node || splitList(nodes).join(', ') || network('allNodes'),
                    minor: true,
                },
                { title: t('peers'), cell: describePeers, minor: true },
            ]}
            empty={t('noControllers')}
            form={(controller) => controllerForm(sdn, addresses, controller)}
        />
    );
}
