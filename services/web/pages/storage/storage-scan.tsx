// Asks a node what a new storage can use, and offers the answer in the form.
import { signal } from '@preact/signals';
import { describeError, request } from '../../app/api';
import { resourcesOf } from '../../app/resources';
import { splitList, toText, type Values } from '../../core/schema';
import { storageType } from '../../core/storage-types';
import { Input, type InputProps } from '../../forms/input';
import { Note } from '../../ui/note';
import { t } from '../../texts/sections';

interface Scan {
    kind: string;
    /** The input that gets the answer, and its column in the answer. */
    input: string;
    column: string;
    params: Values;
}

/** The names that a scan has found, or the reason for its failure. Null while it runs. */
type Answer = string[] | string | null;

const INPUTS = ['vgname', 'thinpool', 'pool', 'target', 'datastore', 'export', 'volume', 'share'];

const answers = signal<Record<string, Answer>>({});

function scansOf(values: Values): Scan[] {
    const { type, server, username, password, domain, vgname, nodes, portal, port, fingerprint } = values;
    const online = resourcesOf('node').find((row) => row.status === 'online');
    const node = splitList(nodes ?? '').at(0) ?? online?.node ?? 'localhost';
    const scan = (kind: string, input: string, column: string, params: Values = {}) => {
        const given = Object.entries(params).filter(([, value]) => value);
        return { kind, input, column, params: { node, ...Object.fromEntries(given) } };
    };
    // The settings of the type tell what can be searched.
    const has = (key: string) => storageType(type).keys.includes(key);
    if (has('vgname')) {
        const pools = has('thinpool') && vgname ? [scan(type, 'thinpool', 'lv', { vg: vgname })] : [];
        return [scan('lvm', 'vgname', 'vg'), ...pools];
    }
    if (has('portal')) return portal ? [scan('iscsi', 'target', 'target', { portal })] : [];
    if (has('mountpoint')) return [scan('zfs', 'pool', 'pool')];
    if (!server) return [];
    if (has('datastore') && username && password) {
        return [scan(type, 'datastore', 'store', { server, username, password, port, fingerprint })];
    }
    if (has('export')) return [scan(type, 'export', 'path', { server })];
    if (has('volume')) return [scan(type, 'volume', 'volname', { server })];
    return has('share') ? [scan(type, 'share', 'share', { server, username, password, domain })] : [];
}

const keyOf = ({ kind, params }: Scan) => JSON.stringify([kind, { ...params, password: '' }]);

async function run(scan: Scan, set: (value: string) => void): Promise<void> {
    const keep = (answer: Answer) => (answers.value = { ...answers.value, [keyOf(scan)]: answer });
    keep(null);
    try {
        const rows = await request<Record<string, unknown>[]>(
            `GET /nodes/{node}/scan/${scan.kind}`,
            scan.params,
        );
        const found = [...new Set(rows.map((row) => toText(row[scan.column])))]; // a target has several portals
        keep(found.length > 0 ? found : t('scanEmpty'));
        if (found.length === 1) set(found[0]);
    } catch (error) {
        keep(describeError(error));
    }
}

export function scanSuggestions(values: Values): Record<string, string[]> {
    const found = scansOf(values).map((scan) => [scan.input, answers.value[keyOf(scan)]] as const);
    return Object.fromEntries(found.filter((pair): pair is [string, string[]] => Array.isArray(pair[1])));
}

function describeAnswer(scan: Scan, answer: Answer | undefined): string {
    if (answer === null) return t('scanning');
    if (Array.isArray(answer)) return t('scanFound', { count: answer.length });
    return answer ?? t.known(`scan-${scan.kind}`);
}

/** A scan starts only on request, because a half-typed name could be that of another server. */
function inputWithScan(input: InputProps, values: Values) {
    const scan = scansOf(values).find((one) => one.input === input.name);
    if (!scan) return undefined;
    const answer = answers.value[keyOf(scan)];
    const refusal = answer === null ? t('scanning') : undefined;
    const cure = { label: t('scan'), refusal, run: () => void run(scan, input.onChange) };
    return (
        <>
            <Input {...input} />
            <div class="input-wide" aria-live="polite">
                {!input.value && (
                    <Note
                        text={describeAnswer(scan, answer)}
                        tone={typeof answer === 'string' ? 'bad' : 'info'}
                        cure={cure}
                    />
                )}
            </div>
        </>
    );
}

export const scanControls = Object.fromEntries(INPUTS.map((name) => [name, inputWithScan]));
