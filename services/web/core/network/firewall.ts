// Interprets the rules, counters and log lines of the firewall.
import type { Values } from '../schema';

export interface Counter {
    packets: number;
    bytes: number;
}

export interface LogEntry {
    /** 0 for the node. */
    vmid: number;
    chain: string;
    time: string;
    /** Such as "ACCEPT" or "policy DROP". */
    decision: string;
    /** The words NAME=VALUE, such as SRC and DPT. */
    packet: Values;
}

const LOG_LINE = /^(\d+) \d (\S+) (\S+ \S+) (.+?): (IN=.*)$/;
const OWN_CHAIN = /^(?:host|(?:tap|veth)\d+i\d+)-(IN|OUT|FORWARD)$/;

export function isIcmp(proto = ''): boolean {
    return /^(icmp|icmpv6|ipv6-icmp|1|58)$/i.test(proto);
}

/** Adds up the counters of several nodes by the id of their rule. */
export function sumCounters(counters: (Partial<Counter> & { id?: string })[]): Map<string, Counter> {
    const sums = new Map<string, Counter>();
    for (const { id = '', packets = 0, bytes = 0 } of counters) {
        const sum = sums.get(id) ?? { packets: 0, bytes: 0 };
        sums.set(id, { packets: sum.packets + packets, bytes: sum.bytes + bytes });
    }
    return sums;
}

/** Returns the parameter `moveto` that leaves a rule at the position `to`. The API inserts before a position. */
export function movetoOf(from: number, to: number): number {
    return to > from ? to + 1 : to;
}

/** Returns the setting of an interface with another value of `firewall`. */
export function withFirewall(setting: string, on: boolean): string {
    const others = setting.split(',').filter((part) => !part.startsWith('firewall='));
    return [...others, `firewall=${on ? 1 : 0}`].join(',');
}

export function parseLogLine(text: string): LogEntry | undefined {
    const [, vmid, chain, time, decision, details] = LOG_LINE.exec(text) ?? [];
    if (!details) return undefined;
    const pairs = [...details.matchAll(/(\w+)=(\S*)/g)].map(([, name, value]) => [name, value]);
    return { vmid: Number(vmid), chain, time, decision, packet: Object.fromEntries(pairs) };
}

/**
 * Returns the rule that allows a packet which a rule or a policy has refused. It names the other side only,
 * because the own address may change. Against a rule, it must stand first.
 */
export function allowingRule({ chain, decision, packet }: LogEntry): Values | undefined {
    const type = OWN_CHAIN.exec(chain)?.[1].toLowerCase();
    if (!type || !packet.SRC || !/^(policy )?(DROP|REJECT)$/.test(decision)) return undefined;
    return {
        type,
        proto: packet.PROTO.toLowerCase(),
        ...(packet.DPT && { dport: packet.DPT }),
        ...(packet.TYPE && { 'icmp-type': packet.TYPE }),
        ...(type !== 'out' && { source: packet.SRC }),
        ...(type !== 'in' && { dest: packet.DST }),
        pos: decision.startsWith('policy') ? 'last' : '0',
    };
}

/** Returns the address of the list that holds a rule, from the file and the group that an explanation names. */
export function addressOfRule(rule: { file?: string; group?: string; id?: string }): string | undefined {
    const { file = '', group, id } = rule;
    const lists: [RegExp, string][] = [
        [/^firewall\/cluster\.fw$/, '/firewall/rules?'],
        [/^firewall\/(\d+)\.fw$/, '/guest/$1/firewall?part=rules&'],
        [/^nodes\/([^/]+)\/host\.fw$/, '/node/$1/firewall?part=rules&'],
        [/^sdn\/firewall\/([^/]+)\.fw$/, '/firewall/vnets?vnet=$1&part=rules&'],
    ];
    const found = lists.find(([pattern]) => pattern.test(file));
    const list = group ? `/firewall/groups?group=${group}&` : found && file.replace(...found);
    return list && id ? `${list}rule=${id}` : undefined;
}
