// Tests of sdn.ts, interfaces.ts and topology.ts in core/network.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { freeName, freePorts, movedAddresses, portsOf, refusedSettings } from '../core/network/interfaces';
import type { Values } from '../core/schema';
import {
    freeAddress,
    freeNetwork,
    isOutsideNetwork,
    proposeAddresses,
    valuesOfEntry,
} from '../core/network/sdn';
import { bandsOf, narrowBands, plugsOf } from '../core/network/topology';

const interfaces: Values[] = [
    { iface: 'eno1', type: 'eth' },
    { iface: 'eno2', type: 'eth' },
    { iface: 'eno3', type: 'eth' },
    { iface: 'bond0', type: 'bond', slaves: 'eno1 eno2' },
    { iface: 'eno3.20', type: 'vlan' },
    { iface: 'vmbr0', type: 'bridge', bridge_ports: 'bond0' },
];
const namesOf = (entries: Values[]) => entries.map(({ iface }) => iface);

test('pending settings replace the applied ones, and a list has one item in each line', () => {
    const ranges = [{ 'start-address': 'a', 'end-address': 'b' }, 'start-address=c,end-address=d'];
    const pending = { gateway: 'deleted', snat: 0, 'dhcp-range': ranges };
    equal(valuesOfEntry({ vnet: 'lab', gateway: '10.0.0.1', snat: 1, pending }), {
        vnet: 'lab',
        gateway: '',
        snat: '0',
        'dhcp-range': 'start-address=a,end-address=b\nstart-address=c,end-address=d',
    });
});

test('a subnet gets its first address as the gateway and its upper half for DHCP', () => {
    equal(proposeAddresses('192.168.5.7/23'), {
        gateway: '192.168.4.1',
        range: 'start-address=192.168.5.0,end-address=192.168.5.254',
    });
    equal(['fd00::/64', '10.0.0.0/31', '10.0.0.256/24', '10.0.0.0/33'].filter(proposeAddresses), []);
});

test('a gateway outside the network of an address is noticed', () => {
    const networks = ['10.0.0.9/24', '10.0.0.9/23', '10.0.2.9/24', '10.0.0.9/32', 'dhcp'];
    equal(
        networks.filter((cidr) => isOutsideNetwork('10.0.1.0', cidr)),
        ['10.0.0.9/24', '10.0.2.9/24'],
    );
});

test('a proposed network or address is not in use', () => {
    equal(freeNetwork(['10.20.0.128/25', '10.21.7.1/16', '', 'fd00::/64']), '10.22.0.0/24');
    equal(freeNetwork(['10.0.0.5/8']), '172.20.20.0/24');
    equal(freeAddress('10.1.0.0/30', ['10.1.0.1']), '10.1.0.2');
    equal(freeAddress('10.1.0.0/30', ['10.1.0.1', '10.1.0.2']), '');
});

test('a port belongs to one bridge or bond, and a VLAN takes none', () => {
    equal(portsOf(interfaces[4]), ['eno3']);
    equal(namesOf(freePorts(interfaces, ['eth', 'bond'])), ['eno3']);
    equal(namesOf(freePorts(interfaces, ['eth', 'bond'], 'bond0')), ['eno1', 'eno2', 'eno3']);
    equal(freeName(interfaces, 'vmbr'), 'vmbr1');
});

test('a tag needs a bridge or a VLAN-aware vnet, and trunks need a switch that knows VLANs', () => {
    const kinds: Values[] = [
        { type: 'vnet' },
        { type: 'vnet', bridge_vlan_aware: '1' },
        { type: 'bridge' },
        { type: 'OVSBridge' },
    ];
    equal([...kinds, undefined].map(refusedSettings), [['tag', 'trunks'], [], ['trunks'], [], []]);
});

test('an address that only changes its interface has not moved', () => {
    const diff =
        '-\taddress 10.0.0.1/24\n-\taddress fd00::1/64\n \taddress 10.9.0.1/24\n+\taddress 10.0.0.1/24\n+\taddress fd00::2/64\n';
    equal(movedAddresses(diff), { added: ['fd00::2'], removed: ['fd00::1'] });
});

const bands = bandsOf(
    {
        zones: [{ zone: 'lab', nodes: 'n2' }, { zone: 'empty' }],
        vnets: [
            { vnet: 'web', zone: 'lab' },
            { vnet: 'lone', zone: 'unseen' },
        ],
        subnets: [{ vnet: 'web', cidr: '10.5.0.0/24' }],
        controllers: [],
        fabrics: [],
        members: [],
    },
    [
        { node: 'n1', interfaces },
        { node: 'n2', interfaces: [] },
    ],
    [
        ...plugsOf(100, 'n1', {
            net0: 'virtio=BC:24:11:00:00:01,bridge=vmbr0,tag=5',
            net1: 'virtio',
            name: 'bridge=web',
        }),
        ...plugsOf(101, 'n2', { hostname: 'Shop', net0: 'name=eth0,bridge=web' }),
    ],
);

test('a rail stops at the nodes that have it, with their uplinks and guests', () => {
    const rails = bands.flatMap((band) => band.rails);
    const stops = rails.map((rail) => [
        rail.name,
        ...rail.stops.map(
            (stop) => stop && [...namesOf(stop.uplinks), ...stop.plugs.map(({ vmid }) => vmid)],
        ),
    ]);
    equal(stops, [
        ['vmbr0', ['bond0', 100], undefined],
        ['web', undefined, [101]],
        ['lone', [], []],
    ]);
});

test('a zone is carried by the uplinks of its bridge, by the interface of its address, or by a fabric', () => {
    const zones: Values[] = [
        { zone: 'a', type: 'vlan', bridge: 'vmbr0' },
        { zone: 'b', type: 'vxlan' },
        { zone: 'c', type: 'vxlan', peers: 'fd00::2,fd00::1' },
        { zone: 'd', type: 'evpn', controller: 'core' },
        { zone: 'e', type: 'evpn', controller: 'unseen' },
        { zone: 'f', type: 'vxlan', nodes: 'n2' },
        { zone: 'g', type: 'simple' },
    ];
    const controllers = [{ controller: 'core', fabric: 'mesh' }];
    const members = [{ fabric_id: 'mesh', node_id: 'n1', interfaces: 'name=eno3' }];
    const addressed: Values[] = [
        { iface: 'eno4', cidr: '10.0.0.1/24' },
        { iface: 'eno5', cidr6: 'fd00::1/64' },
    ];
    const node = { node: 'n1', address: '10.0.0.1', interfaces: [...interfaces, ...addressed] };
    const [, ...own] = bandsOf(
        { zones, vnets: [], subnets: [], controllers, fabrics: [], members },
        [node],
        [],
    );
    equal(
        own.map(({ carriers }) => namesOf(carriers[0]).join()),
        ['bond0', 'eno4', 'eno5', 'eno3', '', '', ''],
    );
});

test('the drawing is narrowed by a text and by a limit', () => {
    const narrow = (text: string, limit: number) => {
        const { shown, left } = narrowBands(bands, text, limit);
        return [shown.map(({ zone }) => zone?.zone ?? 'bridges'), left];
    };
    equal(narrow('10.5.', 9), [['lab'], 0]);
    equal(
        ['shop', '101', '01'].map((text) => narrow(text, 9)[0]),
        [['lab'], ['lab'], []],
    );
    equal(narrow('', 2), [['bridges', 'empty', 'lab'], 1]);
});
