// Asks a node what a new storage can use, and offers the answer in the form.
import { signal } from '@preact/signals';
import { describeError, request } from '../app/api';
import { resourcesOf } from '../app/resources';
import { splitList, toText, type Values } from '../core/schema';
import type { FormNote } from '../forms/use-form';
import { t } from '../words/sections';

interface Scan {
    kind: string;
    /** The input that gets the answer, and its column in the answer. */
    input: string;
    column: string;
    params: Values;
}

const answers = signal<Record<string, string[] | string>>({});

function scansOf(values: Values): Scan[] {
    const { type, server, username, password, domain, vgname, nodes, portal, port, fingerprint } = values;
    const online = resourcesOf('node').find((row) => row.status === 'online');
    const node = splitList(nodes ?? '').at(0) ?? online?.node ?? 'localhost';
    const scan = (kind: string, input: string, column: string, params: Values = {}) => {
        const given = Object.entries(params).filter(([, value]) => value);
        return { kind, input, column, params: { node, ...Object.fromEntries(given) } };
    };
    if (type === 'lvmthin' && vgname) {
        return [scan('lvm', 'vgname', 'vg'), scan(type, 'thinpool', 'lv', { vg: vgname })];
    }
    if (type === 'lvm' || type === 'lvmthin') return [scan('lvm', 'vgname', 'vg')];
    if (type === 'zfspool') return [scan('zfs', 'pool', 'pool')];
    if (['iscsi', 'iscsidirect', 'zfs'].includes(type)) {
        return portal ? [scan('iscsi', 'target', 'target', { portal })] : [];
    }
    if (!server) return [];
    if (type === 'pbs' && username && password) {
        return [scan(type, 'datastore', 'store', { server, username, password, port, fingerprint })];
    }
    if (type === 'nfs') return [scan(type, 'export', 'path', { server })];
    if (type === 'glusterfs') return [scan(type, 'volume', 'volname', { server })];
    return type === 'cifs' ? [scan(type, 'share', 'share', { server, username, password, domain })] : [];
}

const keyOf = ({ kind, params }: Scan) => JSON.stringify([kind, { ...params, password: '' }]);

async function run(scan: Scan, set: (name: string, value: string) => void): Promise<void> {
    const keep = (answer: string[] | string) => (answers.value = { ...answers.value, [keyOf(scan)]: answer });
    keep(t('scanning'));
    try {
        const rows = await request<Record<string, unknown>[]>(
            `GET /nodes/{node}/scan/${scan.kind}`,
            scan.params,
        );
        const found = [...new Set(rows.map((row) => toText(row[scan.column])))]; // a target has several portals
        keep(found.length > 0 ? found : t('scanEmpty'));
        if (found.length === 1) set(scan.input, found[0]);
    } catch (error) {
        keep(describeError(error));
    }
}

export function scanSuggestions(values: Values): Record<string, string[]> {
    const found = scansOf(values).map((scan) => [scan.input, answers.value[keyOf(scan)]] as const);
    return Object.fromEntries(found.filter((pair): pair is [string, string[]] => Array.isArray(pair[1])));
}

/** A scan starts only on request, because a half-typed name could be that of another server. */
export function scanNotes(values: Values, set: (name: string, value: string) => void): FormNote[] {
    return scansOf(values).flatMap((scan): FormNote[] => {
        const answer = answers.value[keyOf(scan)] as string[] | string | undefined;
        if (Array.isArray(answer) || values[scan.input]) return [];
        const cure = { label: t('scan'), run: () => void run(scan, set) };
        return [{ text: answer ?? t.known(`scan-${scan.kind}`), tone: 'info', cure }];
    });
}
