// What the views of a node's disks share: the choice of free disks, and the forms that create and remove.
import { request } from '../../app/api';
import { lacks, may } from '../../app/rights';
import { splitList, toText } from '../../core/schema';
import { useFresh, type Row } from '../../forms/data';
import { Hint, type InputProps } from '../../forms/input';
import type { RowAction } from '../../forms/section';
import type { FormSpec } from '../../forms/use-form';
import { Loaded } from '../../ui/parts';
import { previewedRequest } from '../../ui/preview';
import { t } from '../../texts/disks';
import { formatBytes } from '../../words/format';

export const DISKS = '/nodes/{node}/disks';

export const addressOf = (node: string, view: string) => `/node/${node}/disks?view=${view}`;
export const listOf = (value: unknown) => (Array.isArray(value) ? value.map(toText) : []);
export const stablePath = (disk: Row) => toText(disk.by_id_link ?? disk.devpath);

export function readDisks(node: string, params: Record<string, string | number>): Promise<Row[]> {
    return request<Row[]>(`GET ${DISKS}/list`, { node, 'include-partitions': 1, ...params });
}

function describe(disk: Row): string {
    const parts = [
        toText(disk.devpath),
        formatBytes(Number(disk.size)),
        toText(disk.model),
        toText(disk.serial),
    ];
    return parts.filter((part) => part && part !== 'unknown').join(' · ');
}

/** Takes several disks if the parameter is `devices`. Their order is that of the ticks. */
export function FreeDisks({ name, label, value, error, onChange, host }: InputProps & { host: string }) {
    const free = useFresh(`free disks of ${host}`, () => readDisks(host, { type: 'unused', skipsmart: 1 }));
    const isList = name === 'devices';
    const chosen = splitList(value);
    const toggle = (path: string) => {
        const others = chosen.filter((other) => other !== path);
        onChange(isList ? (chosen.includes(path) ? others : [...others, path]).join(',') : path);
    };
    return (
        <fieldset class="input input-wide" name={name} aria-describedby="free-disks-hint">
            <legend>{label}</legend>
            <Loaded from={free}>
                {(disks) => (
                    <>
                        {disks.map((disk) => (
                            <label class="check input-line" key={stablePath(disk)}>
                                <input
                                    type={isList ? 'checkbox' : 'radio'}
                                    value={stablePath(disk)}
                                    checked={chosen.includes(stablePath(disk))}
                                    onChange={() => toggle(stablePath(disk))}
                                />
                                {describe(disk)}
                            </label>
                        ))}
                        <Hint id="free-disks-hint" error={error}>
                            {disks.length === 0 && t('noFreeDisks')}
                        </Hint>
                    </>
                )}
            </Loaded>
        </fieldset>
    );
}

/** The parts of a form that takes free disks. */
export function diskInputs(node: string): Pick<FormSpec, 'controls' | 'labels'> {
    const control = (input: InputProps) => <FreeDisks {...input} host={node} />;
    return {
        controls: { device: control, devices: control },
        labels: {
            device: t('freeDisk'),
            devices: t('freeDisks'),
            add_storage: t('addStorage'),
            filesystem: t('filesystem'),
            raidlevel: t('level'),
            compression: t('compression'),
            ashift: t('ashift'),
            'draid-config': t('draid'),
        },
    };
}

export function creation(node: string): Partial<FormSpec> {
    const mayAdd = may('POST /storage');
    return { ...diskInputs(node), wait: true, initial: mayAdd ? { add_storage: '1' } : {} };
}

/** `address` returns the name of a row, and what else finds it. */
export function removal(node: string, kind: string, address: (row: Row) => { name: string }): RowAction {
    return {
        name: 'remove',
        icon: 'trash',
        label: t('remove'),

        form: (row) => ({
            method: `DELETE ${DISKS}/${kind}/{name}`,
            fixed: { node, ...address(row) },
            initial: lacks('DELETE /storage/{storage}') ? undefined : { 'cleanup-config': '1' },
            labels: { 'cleanup-config': t('removeStorage'), 'cleanup-disks': t('wipeDisks') },
            destroys: true,
            wait: true,
            question: (params) => {
                const { name } = address(row);
                const preview = previewedRequest(`DELETE ${DISKS}/${kind}/{name}`, params, name);
                return { title: t('removeQuestion', { name }), verb: t('remove'), ...preview };
            },
        }),
    };
}

export const byName = (row: Row) => ({ name: toText(row.name) });
