// What follows from the list of a node's network interfaces.
import { isOn, splitList, type Values } from '../schema';

export const isBridge = ({ type }: Values) => type === 'bridge' || type === 'OVSBridge';

/** Returns the interfaces that a bridge, bond or VLAN is built on. */
export function portsOf(entry: Values): string[] {
    if (entry.type === 'vlan')
        return splitList(entry['vlan-raw-device'] || entry.iface.replace(/\.\d+$|^[^.]*$/, ''));
    const ports = entry.bridge_ports || entry.slaves || entry.ovs_ports || entry.ovs_bonds || '';
    return splitList(ports).filter((name) => name !== 'none');
}

/** Returns the bridge or bond that has the interface as a port. */
export function ownerOf(all: Values[], name: string): Values | undefined {
    return all.find((other) => other.type !== 'vlan' && portsOf(other).includes(name));
}

/** Returns the interfaces of these types that no bridge or bond but `owner` has as a port. */
export function freePorts(all: Values[], types: string[], owner = ''): Values[] {
    return all.filter(
        ({ iface, type }) =>
            types.includes(type) && iface !== owner && (ownerOf(all, iface)?.iface ?? owner) === owner,
    );
}

/** Returns the settings of a guest's interface that a bridge or vnet cannot take. */
export function refusedSettings(bridge?: Values): string[] {
    if (!bridge || bridge.type === 'OVSBridge' || isOn(bridge.bridge_vlan_aware)) return [];
    return bridge.type === 'vnet' ? ['tag', 'trunks'] : ['trunks'];
}

/** Returns the first unused name such as vmbr1. */
export function freeName(all: Values[], stem: string): string {
    let number = 0;
    while (all.some(({ iface }) => iface === stem + number)) number++;
    return stem + number;
}

/** Returns the addresses that a diff of the interfaces file gives to the node, and those that it takes away. */
export function movedAddresses(diff: string): { added: string[]; removed: string[] } {
    const marked = (sign: string) =>
        [...diff.matchAll(/^([+-])\s*address\s+([\da-f.:]+)/gim)].flatMap(([, mark, address]) =>
            mark === sign ? address : [],
        );
    const [added, removed] = [marked('+'), marked('-')];
    return {
        added: added.filter((address) => !removed.includes(address)),
        removed: removed.filter((address) => !added.includes(address)),
    };
}
