// The zones, with a form that shows only the settings of the chosen type.
import { useLoad } from '../../app/use-api';
import { ofOtherTypes } from '../../core/form-layout';
import { isBridge } from '../../core/network/interfaces';
import { isOn, splitList, type Values } from '../../core/schema';
import { BUILT_IN_IPAM, hasNode, ipamOf, kept, type Sdn } from '../../core/network/sdn';
import { Input, type InputProps } from '../../forms/input';
import { Radios } from '../../forms/radios';
import type { RowAction } from '../../forms/section';
import type { FormSpec } from '../../forms/use-form';
import { t as common } from '../../texts/common';
import { t } from '../../texts/network';
import { zoneTexts } from '../../texts/network-inputs';
import { SDN, onlineNodes, readInterfaces, readServerNames, useSdn } from './network-data';
import { PendingSection, requiredInputs } from './network-section';
import { NodeState } from './network-state';

const TYPES = ['simple', 'vlan', 'qinq', 'vxlan', 'evpn'] as const;
const SETTINGS: Record<string, string[]> = {
    simple: ['dhcp'],
    vlan: ['bridge', 'bridge-disable-mac-learning'],
    qinq: ['bridge', 'bridge-disable-mac-learning', 'tag', 'vlan-protocol'],
    vxlan: ['peers', 'fabric', 'vxlan-port', 'local-gateway', 'dhcp', 'mac'],
    // prettier-ignore
    evpn: ['controller', 'vrf-vxlan', 'vxlan-port', 'mac', 'exitnodes', 'exitnodes-primary', 'exitnodes-local-routing',
        'advertise-subnets', 'disable-arp-nd-suppression', 'rt-import'],
};
// prettier-ignore
const FIRST = ['type', 'zone', 'bridge', 'tag', 'vlan-protocol', 'controller', 'vrf-vxlan', 'exitnodes', 'exitnodes-primary',
    'fabric', 'peers', 'local-gateway', 'dhcp', 'nodes'];
const DEFAULT_MTU: Record<string, string> = { qinq: '1496', vxlan: '1450', evpn: '1450' };

interface Offers {
    bridges: string[];
    ipams: string[];
    servers: string[];
}

async function readOffers(node?: string): Promise<Offers> {
    const [interfaces, ipams, servers] = await Promise.all([
        node ? readInterfaces(node).catch(() => []) : [],
        readServerNames('ipams'),
        readServerNames('dns'),
    ]);
    return {
        bridges: interfaces
            .filter(isBridge)
            .map(({ iface }) => iface)
            .sort(),
        ipams: ipams.filter((name) => name !== BUILT_IN_IPAM),
        servers,
    };
}

/** Says in a few words what carries the traffic of a zone. */
export function describeCarrier(zone: Values): string {
    if (zone.type === 'vxlan' && zone.fabric) return t('overFabric', { name: zone.fabric });
    if (zone.type === 'vxlan' && zone.peers) return t('overPeers', { count: splitList(zone.peers).length });
    const type = TYPES.find((name) => name === zone.type);
    return type ? t(`${type}Carrier`, zone) : '';
}

function isEncrypted(sdn: Sdn, zone: Values): boolean {
    const source = sdn.controllers.find(({ controller }) => controller === zone.controller) ?? zone;
    return sdn.fabrics.some(({ id, protocol }) => id === source.fabric && protocol === 'wireguard');
}

function absentOf(sdn: Sdn, offers: Offers, values: Values): string[] {
    const lacksGateway = values.type === 'vxlan' && !isOn(values['local-gateway']);
    return [
        ...ofOtherTypes(SETTINGS, values.type),
        ...(lacksGateway ? ['dhcp', 'mac'] : []),
        ...(values.fabric ? ['peers'] : kept(sdn.fabrics).length === 0 ? ['fabric'] : []),
        ...(values.exitnodes ? [] : ['exitnodes-local-routing']),
        ...(splitList(values.exitnodes ?? '').length > 1 || values['exitnodes-primary']
            ? []
            : ['exitnodes-primary']),
        ...(offers.servers.length > 0 || values.dns || values.reversedns ? [] : ['dns', 'reversedns']),
    ];
}

function DhcpSwitch(input: InputProps) {
    const onChange = (value: string) => input.onChange(isOn(value) ? 'dnsmasq' : '');
    return (
        <Input {...input} field={{ type: 'boolean' }} value={input.value ? '1' : '0'} onChange={onChange} />
    );
}

function zoneForm(sdn: Sdn, offers: Offers, zone?: Values): Partial<FormSpec> {
    const controllers = kept(sdn.controllers)
        .filter(({ type }) => type === 'evpn')
        .map(({ controller }) => controller);
    const options = TYPES.map((value) => ({ value, label: t(value), detail: t(`${value}About`) }));
    const proposal = {
        type: 'simple',
        ipam: BUILT_IN_IPAM,
        bridge: offers.bridges[0] ?? '',
        controller: controllers[0] ?? '',
    };
    return {
        ...zoneTexts(),
        first: [
            ...FIRST,
            ...(offers.ipams.length > 0 ? ['ipam'] : []),
            ...(offers.servers.length > 0 ? ['dns', 'dnszone'] : []),
        ],
        initial: zone ? undefined : proposal,
        extra: requiredInputs(`POST ${SDN}/zones`, ['bridge', 'tag', 'controller', 'vrf-vxlan']),
        absent: (values) => absentOf(sdn, offers, values),
        controls: { type: (input) => <Radios {...input} options={options} />, dhcp: DhcpSwitch },
        choices: (values) => ({
            controller: controllers,
            fabric: kept(sdn.fabrics).map(({ id }) => id),
            'exitnodes-primary': splitList(values.exitnodes ?? ''),
            ipam: [{ value: BUILT_IN_IPAM, label: t('builtInIpam') }, ...offers.ipams],
            dns: offers.servers,
            reversedns: offers.servers,
        }),
        suggestions: { bridge: offers.bridges },
        effective: (values) => ({
            ipam: ipamOf({ ...values, ipam: '' }) && t('builtInIpam'),
            mtu: isEncrypted(sdn, values) ? '1370' : (DEFAULT_MTU[values.type] ?? '1500'),
            peers: t('clusterAddresses'),
            mac: t('automatic'),
        }),
        notes: (values) => [
            values.type === 'evpn' &&
                controllers.length === 0 && {
                    text: t('needsController'),
                    cure: { label: t('newController'), href: '/network/controllers?add=1' },
                    blocks: true,
                },
            Boolean(values.dns || values.reversedns) &&
                !values.dnszone && { text: t('dnsNeedsDomain'), blocks: true },
            values['vlan-protocol'] === '802.1ad' && { text: t('wholeBridge') },
        ],
    };
}

function stateAction(): RowAction {
    const vnets = {
        title: t('vnets'),
        path: 'zones/{zone}/content',
        columns: { vnet: common('name'), statusmsg: common('status') },
    };
    const columns = { ip: t('destination'), nexthops: t('via'), protocol: t('origin'), metric: t('metric') };
    const routes = { title: t('routes'), path: 'zones/{zone}/ip-vrf', columns };
    return {
        name: 'state',
        icon: 'list',
        label: t('stateOnNodes'),
        applies: ({ state }) => state !== 'new',
        view: (row) => (
            <NodeState
                nodes={onlineNodes().filter((node) => hasNode(row as Values, node))}
                tables={row.type === 'evpn' ? [vnets, routes] : [vnets]}
                params={{ zone: String(row.zone) }}
            />
        ),
    };
}

export function Zones() {
    const sdn = useSdn();
    const [node] = onlineNodes();
    const offers = useLoad(`${node}`, () => readOffers(node)).data ?? { bridges: [], ipams: [], servers: [] };
    const vnetsOf = ({ zone }: Values) => sdn.vnets.filter((vnet) => vnet.zone === zone).length;
    return (
        <PendingSection
            thing="zone"
            kind="zones"
            title={t('zones')}
            addTitle={t('newZone')}
            api={`${SDN}/zones`}
            item={`${SDN}/zones/{zone}`}
            columns={[
                { title: common('name'), cell: ({ zone }) => zone },
                { title: common('type'), cell: ({ type }) => t.known(type) },
                { title: t('carrier'), cell: describeCarrier, minor: true },
                {
                    title: common('nodes'),
                    cell: ({ nodes = '' }) => splitList(nodes).join(', ') || t('allNodes'),
                    minor: true,
                },
                { title: t('vnets'), cell: vnetsOf, minor: true },
            ]}
            empty={t('noZones')}
            form={(zone) => zoneForm(sdn, offers, zone)}
            actions={[stateAction()]}
        />
    );
}
