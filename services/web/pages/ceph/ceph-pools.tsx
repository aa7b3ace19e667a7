// The pools of Ceph, and the file systems on them.
import { request } from '../../app/api';
import { toText, type Values } from '../../core/schema';
import { useFreshApi, type Row } from '../../forms/data';
import { Section, type RowAction } from '../../forms/section';
import type { FormSpec } from '../../forms/use-form';
import { Meter } from '../../ui/parts';
import { previewedRequest } from '../../ui/preview';
import { t } from '../../texts/ceph';
import { formatBytes } from '../../words/format';
import { CEPH, anyNode, mayEditStorages } from './ceph-shared';

const OWN_POOLS = ['.mgr', 'device_health_metrics'];

const hasOneCopy = ({ size, min_size: minimum }: Values) => size === '1' || minimum === '1';

/** `removal` is the parameter that also removes the storages. */
function destruction(
    kind: 'pool' | 'fs',
    id: string,
    removal: string,
    labels: Record<string, string>,
): RowAction {
    return {
        name: 'destroy',
        icon: 'trash',
        label: t('destroy'),
        applies: (row) => !OWN_POOLS.includes(toText(row[id])),
        form: (row) => {
            const name = toText(row[id]);
            const method = `DELETE ${CEPH}/${kind}/{name}`;
            return {
                method,
                fixed: { node: anyNode(), name },
                initial: mayEditStorages() ? { [removal]: '1' } : undefined,
                first: [removal, ...Object.keys(labels)],
                labels: { [removal]: t('removeStorages'), ...labels },
                question: (params) => ({
                    title: t('destroyQuestion', { name }),
                    verb: t('destroy'),
                    ...previewedRequest(method, params, name),
                }),
                destroys: true,
                wait: true,
            };
        },
    };
}

function poolForm(rules: Row[] = []): Partial<FormSpec> {
    return {
        labels: {
            size: t('copies'),
            min_size: t('minCopies'),
            pg_num: t('groups'),
            pg_autoscale_mode: t('autoscale'),
            crush_rule: t('rule'),
            'erasure-coding': t('coding'),
            add_storages: t('addStorage'),
        },
        help: { name: '', size: '', min_size: '', crush_rule: '', pg_autoscale_mode: '', add_storages: '' },
        choices: { crush_rule: rules.map(({ name }) => toText(name)) },
        effective: { crush_rule: toText(rules[0]?.name) },
        notes: (values) => [hasOneCopy(values) && { tone: 'bad', text: t('oneCopy') }],
        question: (params) =>
            hasOneCopy(params)
                ? { title: t('oneCopyQuestion'), verb: t('accept'), lost: [t('oneCopy')] }
                : undefined,
        wait: true,
    };
}

export function Pools() {
    const node = anyNode();
    const form = poolForm(useFreshApi<Row[]>(`GET ${CEPH}/rules`, { node }).data);
    return (
        <Section
            thing="pool"
            title={t('pools')}
            api={`${CEPH}/pool`}
            item={`${CEPH}/pool/{name}`}
            id="pool_name"
            params={{ node }}
            columns={[
                { title: t('name'), cell: (row) => toText(row.pool_name) },
                {
                    title: t('protection'),
                    cell: (row) =>
                        t(row.type === 'erasure' ? 'erasure' : 'replicated', { size: Number(row.size) }),
                },
                {
                    title: t('used'),
                    cell: (row) => (
                        <Meter share={Number(row.percent_used)}>{formatBytes(Number(row.bytes_used))}</Meter>
                    ),
                },
                { title: t('free'), cell: (row) => formatBytes(Number(row.avail)), minor: true },
                { title: t('groups'), cell: (row) => toText(row.pg_num), minor: true },
                { title: t('rule'), cell: (row) => toText(row.crush_rule_name), minor: true },
            ]}
            first={['name', 'size', 'min_size', 'crush_rule', 'pg_autoscale_mode', 'add_storages']}
            empty={t('noPools')}
            add={{
                ...form,
                initial: {
                    size: '3',
                    min_size: '2',
                    pg_num: '32',
                    pg_autoscale_mode: 'on',
                    add_storages: mayEditStorages() ? '1' : '0',
                },
            }}
            edit={(row) => ({
                ...form,
                reread: () =>
                    request<Row>(`GET ${CEPH}/pool/{name}/status`, { node, name: toText(row.pool_name) }),
            })}
            remove={() => false}
            actions={[destruction('pool', 'pool_name', 'remove_storages', { force: t('withVolumes') })]}
        />
    );
}

export function FileSystems() {
    return (
        <Section
            thing="fileSystem"
            title={t('fs')}
            api={`${CEPH}/fs`}
            id="name"
            params={{ node: anyNode() }}
            columns={[
                'name',
                { title: t('dataPool'), cell: (row) => toText(row.data_pool) },
                { title: t('metadataPool'), cell: (row) => toText(row.metadata_pool), minor: true },
            ]}
            first={['name', 'add-storage']}
            empty={t('noFileSystems')}
            add={{
                initial: { pg_num: '32', 'add-storage': mayEditStorages() ? '1' : '0' },
                labels: { 'add-storage': t('addStorage'), pg_num: t('groups') },
                help: { name: '', 'add-storage': '' },
                wait: true,
            }}
            remove={() => false}
            actions={[
                destruction('fs', 'name', 'remove-storages', {
                    'remove-pools': t('removePools'),
                    force: t('whileActive'),
                }),
            ]}
        />
    );
}
