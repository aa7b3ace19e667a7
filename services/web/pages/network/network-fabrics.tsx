// The fabrics. The address ?fabric=NAME shows the nodes of one, with their neighbours and routes.
import { query } from '../../app/router';
import { useLoad } from '../../app/use-api';
import { ofOtherTypes } from '../../core/form-layout';
import { freePorts } from '../../core/network/interfaces';
import { isOn, type Values } from '../../core/schema';
import { freeAddress, itemsOf, kept, routeMapNames, type Sdn } from '../../core/network/sdn';
import { nodeNames } from '../../forms/choices';
import { ItemList, type ItemListProps } from '../../forms/item-list';
import { Radios } from '../../forms/radios';
import type { RowAction } from '../../forms/section';
import type { FormSpec } from '../../forms/use-form';
import { t as common } from '../../texts/common';
import { t as network } from '../../texts/network';
import { fabricTexts } from '../../texts/network-inputs';
import { t } from '../../texts/routing';
import { SDN, onlineNodes, readInterfaces, useSdn } from './network-data';
import { PendingSection, requiredInputs } from './network-section';
import { NodeState, type StateTable } from './network-state';

const PROTOCOLS = ['openfabric', 'ospf', 'wireguard'] as const;
const SETTINGS = {
    openfabric: ['ip6_prefix', 'hello_interval', 'csnp_interval', 'route_filter'],
    ospf: ['area', 'redistribute', 'route_filter'],
    wireguard: ['ip6_prefix', 'all_nodes', 'listen_port', 'persistent_keepalive'],
};
const WIREGUARD_INPUTS = ['role', 'endpoint', 'public_key', 'allowed_ips', 'peers'];

const membersOf = (sdn: Sdn, fabric: Values) =>
    kept(sdn.members).filter(({ fabric_id: id }) => id === fabric.id);

function fabricForm(sdn: Sdn, fabric?: Values): Partial<FormSpec> {
    const options = PROTOCOLS.map((value) => ({ value, label: t(value), detail: t(`${value}About`) }));
    return {
        ...fabricTexts(),
        first: ['protocol', 'id', 'ip_prefix', 'ip6_prefix', 'area', 'all_nodes'],
        hide: fabric ? ['protocol'] : [],
        initial: fabric ? undefined : { protocol: 'openfabric', area: '0' },
        extra: requiredInputs(`POST ${SDN}/fabrics/fabric`, ['area']),
        absent: ({ protocol }) => ofOtherTypes(SETTINGS, protocol),
        choices: { route_filter: kept(sdn.prefixLists).map(({ id }) => id) },
        effective: { route_filter: t('ownPrefixes') },
        controls: {
            protocol: (input) => <Radios {...input} options={options} />,
            redistribute: (input) => (
                <ItemList {...input} offers={() => ({ 'route-map': routeMapNames(sdn) })} />
            ),
        },
    };
}

/** Offers the interfaces of the node that no bridge or bond uses. */
function Links({ node = '', ...input }: ItemListProps) {
    const all = useLoad(node, async () => (node ? readInterfaces(node) : [])).data ?? [];
    const name = freePorts(all, ['eth', 'bond', 'vlan']).map(({ iface }) => iface);
    return <ItemList {...input} offers={() => ({ name })} />;
}

function routedMemberForm(sdn: Sdn, fabric: Values, member?: Values): Partial<FormSpec> {
    const members = membersOf(sdn, fabric);
    const nodes = nodeNames().filter((node) => !members.some(({ node_id: id }) => id === node));
    const ip = freeAddress(
        fabric.ip_prefix ?? '',
        members.map((other) => other.ip),
    );
    const parts = ['name', ...(fabric.ip_prefix ? ['ip'] : []), ...(fabric.ip6_prefix ? ['ip6'] : [])];
    return {
        ...fabricTexts(),
        first: ['node_id', 'ip', 'ip6', 'interfaces'],
        hide: ['protocol'],
        initial: member ? undefined : { protocol: fabric.protocol, node_id: nodes[0] ?? '', ip },
        absent: () => [...WIREGUARD_INPUTS, ...['ip', 'ip6'].filter((name) => !parts.includes(name))],
        choices: { node_id: nodes },
        controls: {
            interfaces: (input, values) => <Links {...input} node={values.node_id} partsFor={() => parts} />,
        },
        notes: () => [!member && nodes.length === 0 && { text: t('allJoined'), tone: 'info', blocks: true }],
    };
}

/** An external node has any name, and brings its own key. */
function wireguardMemberForm(sdn: Sdn, fabric: Values, member?: Values): Partial<FormSpec> {
    const { choices, initial } = routedMemberForm(sdn, fabric, member);
    const isAutomatic = isOn(fabric.all_nodes);
    const roles = (['internal', 'external'] as const).map((value) => ({
        value,
        label: t(value),
        detail: t(`${value}About`),
    }));
    return {
        ...fabricTexts(),
        help: { ...fabricTexts().help, interfaces: t('linkHelp') },
        first: ['role', 'node_id', 'ip', 'ip6', 'public_key', 'endpoint', 'allowed_ips'],
        hide: ['protocol'],
        initial: initial && { ...initial, role: 'internal' },
        suggestions: choices,
        effective: ({ role }) => ({ endpoint: t(role === 'external' ? 'callsIn' : 'clusterAddress') }),
        absent: ({ role }) => [
            ...(role === 'external' ? ['interfaces', 'peers'] : ['public_key']),
            ...(isAutomatic ? ['role'] : []),
            ...(isAutomatic || !fabric.ip_prefix ? ['ip'] : []),
            ...(isAutomatic || !fabric.ip6_prefix ? ['ip6'] : []),
        ],
        controls: {
            role: (input) => <Radios {...input} options={roles} />,
            interfaces: (input) => <ItemList {...input} partsFor={() => ['name', 'listen_port']} />,
        },
        notes: ({ role }) => [role === 'external' && { text: t('keysStay'), tone: 'info' }],
    };
}

function stateTables(fabric: Values): StateTable[] {
    const [name, status] = [common('name'), common('status')];
    const isWireguard = fabric.protocol === 'wireguard';
    return [
        {
            title: t('neighbours'),
            path: 'fabrics/{fabric}/neighbors',
            columns: { neighbor: name, status, uptime: isWireguard ? t('handshake') : common('uptime') },
        },
        {
            title: network('routes'),
            path: 'fabrics/{fabric}/routes',
            columns: { route: network('destination'), via: network('via') },
        },
        {
            title: t('interfaces'),
            path: 'fabrics/{fabric}/interfaces',
            columns: isWireguard
                ? { name, state: status, address: network('address'), public_key: t('publicKey') }
                : { name, state: status, type: common('type') },
        },
    ];
}

function stateAction(sdn: Sdn, fabric: Values): RowAction {
    const inside = membersOf(sdn, fabric).filter(({ role }) => role !== 'external');
    const nodes = isOn(fabric.all_nodes) ? onlineNodes() : inside.map(({ node_id: id }) => id);
    return {
        name: 'state',
        icon: 'list',
        label: t('neighboursAndRoutes'),
        applies: ({ state, role }) => state !== 'new' && role !== 'external' && nodes.length > 0,
        view: (row) => (
            <NodeState
                nodes={row.node_id ? [String(row.node_id)] : nodes}
                tables={stateTables(fabric)}
                params={{ fabric: fabric.id }}
            />
        ),
    };
}

function Members({ fabric }: { fabric: Values }) {
    const sdn = useSdn();
    const isWireguard = fabric.protocol === 'wireguard';
    const memberForm = isWireguard ? wireguardMemberForm : routedMemberForm;
    const linksOf = ({ interfaces }: Values) =>
        itemsOf(interfaces)
            .map(({ name }) => name)
            .join(', ');
    const endpointOf = ({ endpoint, role }: Values) =>
        endpoint || t(role === 'external' ? 'callsIn' : 'clusterAddress');
    return (
        <PendingSection
            thing="member"
            kind="members"
            title={t('nodesOf', fabric)}
            back={{ href: '/network/fabrics', label: network('fabrics') }}
            addTitle={t('newMember')}
            api={`${SDN}/fabrics/node/{fabric_id}`}
            item={`${SDN}/fabrics/node/{fabric_id}/{node_id}`}
            params={{ fabric_id: fabric.id }}
            filter={({ fabric_id: id }) => id === fabric.id}
            columns={[
                { title: common('node'), cell: (member) => member.node_id },
                { title: network('address'), cell: ({ ip, ip6 }) => [ip, ip6].filter(Boolean).join(', ') },
                isWireguard
                    ? { title: t('endpoint'), cell: endpointOf, minor: true }
                    : { title: t('interfaces'), cell: linksOf, minor: true },
            ]}
            empty={t(isOn(fabric.all_nodes) ? 'allJoin' : isWireguard ? 'noPeers' : 'noMembers')}
            form={(member) => memberForm(sdn, fabric, member)}
            actions={[stateAction(sdn, fabric)]}
        />
    );
}

export function Fabrics() {
    const sdn = useSdn();
    const chosen = sdn.fabrics.find(({ id }) => id === query.value.get('fabric'));
    if (chosen) return <Members key={chosen.id} fabric={chosen} />;
    const nodesLink = (fabric: Values) =>
        fabric.state !== 'deleted' && (
            <a href={`/network/fabrics?fabric=${fabric.id}`}>
                {isOn(fabric.all_nodes)
                    ? t('allNodes')
                    : membersOf(sdn, fabric)
                          .map((member) => member.node_id)
                          .join(', ') || t('addMembers')}
            </a>
        );
    return (
        <PendingSection
            thing="fabric"
            kind="fabrics"
            title={network('fabrics')}
            addTitle={t('newFabric')}
            api={`${SDN}/fabrics/fabric`}
            item={`${SDN}/fabrics/fabric/{id}`}
            columns={[
                { title: common('name'), cell: ({ id }) => id },
                { title: t('protocol'), cell: ({ protocol }) => t.known(protocol), minor: true },
                {
                    title: t('prefixes'),
                    cell: (fabric) => [fabric.ip_prefix, fabric.ip6_prefix].filter(Boolean).join(', '),
                    minor: true,
                },
                { title: common('nodes'), cell: nodesLink },
            ]}
            empty={t('noFabrics')}
            form={(fabric) => fabricForm(sdn, fabric)}
            actions={[
                {
                    ...stateAction(sdn, {}),
                    applies: (row) => row.state !== 'new' && isOn((row as Values).all_nodes),
                    view: (row) => stateAction(sdn, row as Values).view?.(row),
                },
            ]}
        />
    );
}
