// Replaces the server with a made-up cluster, for tests/bench/bench_web.py. Only the target web-fake has this code.
import { session } from '../app/api';
import type { ResourceRow } from '../core/resource';

const GIB = 2 ** 30;
const NODES = 32;
const ROLES = ['web', 'db', 'cache', 'mail', 'build', 'proxy', 'git', 'queue'];
const TAGS = ['prod', 'test', 'prod;web', ''];

function makeRows(guests: number): ResourceRow[] {
    const nodes = Array.from({ length: NODES }, (_, index) => {
        const figures = { cpu: 0.3, maxcpu: 64, mem: 99 * GIB, maxmem: 256 * GIB };
        return { id: `node/n${index}`, type: 'node', node: `n${index}`, status: 'online', ...figures };
    });
    const machines = Array.from({ length: guests }, (_, index) => ({
        id: `qemu/${100 + index}`,
        type: 'qemu',
        vmid: 100 + index,
        name: `${ROLES[index % ROLES.length]}-${(index * 7919) % guests}`,
        node: `n${index % NODES}`,
        status: index % 5 ? 'running' : 'stopped',
        tags: TAGS[index % TAGS.length],
        cpu: (index % 97) / 97,
        maxcpu: 4,
        mem: (1 + (index % 7)) * GIB,
        maxmem: 8 * GIB,
        uptime: index * 600,
        maxdisk: 32 * GIB,
        ip: `10.0.${index >> 8}.${index & 255}`,
    }));
    return [...nodes, ...machines];
}

/** With ?fake=N in the address, the cluster has N guests. changeGuests(COUNT) then sends one event. */
export function makeUpCluster(): void {
    const guests = Number(new URLSearchParams(location.search).get('fake'));
    if (!guests) return;
    const answers: Record<string, unknown> = {
        '/api2/json/cluster/resources': makeRows(guests),
        '/api2/json/access/permissions': { '/': { 'VM.Audit': 1, 'VM.PowerMgmt': 1, 'Sys.Audit': 1 } },
    };
    const stream = Object.assign(new EventTarget(), { readyState: EventSource.OPEN, close() {} });
    let changes = 0;
    const change = () => ({
        id: `qemu/${100 + ((++changes * 7) % guests)}`,
        cpu: Math.random(),
        uptime: changes,
    });
    Object.assign(window, {
        fetch: async (url: string) => Response.json({ data: answers[url] ?? [] }),
        EventSource: new Proxy(EventSource, { construct: () => stream }),
        changeGuests(count: number) {
            const data = JSON.stringify(Array.from({ length: count }, change));
            stream.dispatchEvent(new MessageEvent('resource', { data }));
        },
    });
    session.value = { username: 'bench@pve', csrf: '', issuedMs: Date.now() };
}
