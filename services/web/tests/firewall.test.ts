// Tests of core/network/firewall.ts.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import {
    addressOfRule,
    allowingRule,
    movetoOf,
    parseLogLine,
    sumCounters,
    withFirewall,
} from '../core/network/firewall';

const SSH = 'PROTO=TCP SPT=51514 DPT=22 SYN';

function ruleFor(chain: string, decision: string, transport = SSH) {
    const packet = `IN=vmbr0 OUT= SRC=192.0.2.5 DST=192.0.2.20 LEN=60 TTL=64 ${transport}`;
    return allowingRule(parseLogLine(`101 6 ${chain} 09/Nov/2026:22:18:48 +0100 ${decision}: ${packet}`)!);
}

test('a packet that the policy drops is allowed at the end, and one that a rule drops at the start', () => {
    const service = { proto: 'tcp', dport: '22' };
    equal(ruleFor('tap101i0-IN', 'policy DROP'), {
        type: 'in',
        ...service,
        source: '192.0.2.5',
        pos: 'last',
    });
    equal(ruleFor('veth101i1-OUT', 'REJECT'), { type: 'out', ...service, dest: '192.0.2.20', pos: '0' });
    equal(ruleFor('host-IN', 'DROP', 'PROTO=ICMP TYPE=8 CODE=0')?.['icmp-type'], '8');
});

test('no rule is proposed for an accepted packet, a foreign chain or another line', () => {
    equal(ruleFor('host-IN', 'ACCEPT'), undefined);
    equal(ruleFor('other', 'DROP'), undefined);
    equal(parseLogLine('no content'), undefined);
});

test('a rule that moves down goes before the rule after its target', () => {
    equal([movetoOf(0, 1), movetoOf(2, 1)], [2, 1]);
});

test('the counters of the nodes add up', () => {
    const counter = { id: 'policy-in', packets: 2, bytes: 120 };
    equal(sumCounters([counter, counter]).get('policy-in'), { packets: 4, bytes: 240 });
});

test('the switch of an interface leaves its other parts alone', () => {
    equal(
        withFirewall('virtio=BC:24:11:00:00:01,firewall=0,tag=5', true),
        'virtio=BC:24:11:00:00:01,tag=5,firewall=1',
    );
    equal(withFirewall('name=eth0,firewall=1', false), 'name=eth0,firewall=0');
});

test('a rule of an explanation leads to its list', () => {
    const id = 'r0000001';
    equal(addressOfRule({ file: 'firewall/100.fw', id }), `/guest/100/firewall?part=rules&rule=${id}`);
    equal(
        addressOfRule({ file: 'firewall/cluster.fw', group: 'web', id }),
        `/firewall/groups?group=web&rule=${id}`,
    );
    equal(addressOfRule({ id }), undefined);
});
