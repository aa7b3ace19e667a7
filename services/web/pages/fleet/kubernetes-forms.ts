// The forms of a Kubernetes cluster.
import { call, request } from '../../app/api';
import { go } from '../../app/router';
import { useCall, useLoad } from '../../app/use-api';
import { readAppliedVnets } from '../../app/vnets';
import type { Params } from '../../core/request';
import { toValues } from '../../core/schema';
import { nodeNames, storageNames } from '../../forms/choices';
import { schemaOf } from '../../forms/schema';
import type { FormSpec } from '../../forms/use-form';
import type { Api } from '../../gen/api';
import { t as common } from '../../texts/common';
import { t as fleets } from '../../texts/fleets';
import { clusterTexts, t, volumeTexts } from '../../texts/kubernetes';
import { previewed, previewedRemoval } from '../../ui/preview';
import { saveFile } from '../../ui/save';
import { useStock } from './fleet-forms';
import type { Deletion } from './fleet-verbs';

type ClusterRow = Api['GET /cluster/kubernetes/{name}']['out'];
/** `groups` has the wanted number of workers for the name of each group. */
export type Cluster = ClusterRow & { name: string; groups: Map<string, number> };

const CONTROL = 'control-nodes';
const FIRST_GROUP = 'workers';

/** Each further group of workers is a fleet with the name CLUSTER-GROUP. */
export async function addGroups(rows: ClusterRow[]): Promise<Cluster[]> {
    const all = rows.length ? await call('GET /cluster/fleets', { type: 'kubernetes' }) : [];
    return rows.map(({ name = '', ...row }) => {
        const groups = all
            .filter((one) => one['part-of'] === name && one.fleet !== name)
            .map(({ fleet = '', count = 0 }) => [fleet.slice(name.length + 1), count] as const);
        return { ...row, name, groups: new Map([[FIRST_GROUP, row.workers ?? 0], ...groups]) };
    });
}

const controlChoices = () => ['1', '3', '5'].map((value) => ({ value, label: t.known(`control-${value}`) }));

const defaultImage = () => String(schemaOf('POST /cluster/kubernetes').fields.image?.default ?? '');

const hostNotes: NonNullable<FormSpec['notes']> = (values) => {
    const count = nodeNames().length;
    return [count > 0 && Number(values[CONTROL]) > count && { text: t('fewHosts', { count }) }];
};

export function useNewClusterForm(): Partial<FormSpec> {
    const stock = useStock();
    const versions =
        useCall('GET /cluster/kubernetes-versions', {}).data?.map(({ version = '' }) => version) ?? [];
    const vnets = useLoad('vnets', readAppliedVnets).data ?? [];
    return {
        ...clusterTexts(),
        verb: common('create'),
        first: ['name', 'version', CONTROL, 'workers', 'cores', 'memory', 'storage', 'network'],
        needed: () => ['name'],
        choices: { [CONTROL]: controlChoices() },
        suggestions: () => ({
            version: versions,
            network: vnets.map(({ vnet = '' }) => vnet),
            storage: storageNames(undefined, 'images'),
            image: stock().images.filter(({ kind, value }) => kind === 'vm' && /^debian|:/.test(value)),
        }),
        effective: {
            [CONTROL]: t('control-1'),
            version: versions.at(0) ?? '',
            network: t('ownNetwork'),
            storage: fleets('automatic'),
            address: fleets('automatic'),
        },
        notes: (values, set) => [
            stock().downloadNote('vm', values.image || defaultImage()),
            ...hostNotes(values, set),
        ],
        onDone: (_, { name }) => go(`/kubernetes/${name}`),
    };
}

function specOf({ name }: Cluster, action: string, verb: string): FormSpec {
    return {
        ...clusterTexts(),
        method: `POST /cluster/kubernetes/{name}/${action}`,
        title: `${verb} · ${name}`,
        verb,
        fixed: { name },
    };
}

function scale(row: Cluster): FormSpec {
    const verb = fleets('scale');
    const spec = specOf(row, 'scale', verb);
    const sizeOf = (group?: string) => row.groups.get(group || FIRST_GROUP);
    const surplus = (present = 0, wanted?: string) => Math.max(0, present - Number(wanted ?? present));
    return {
        ...spec,
        first: [CONTROL, 'group', 'workers', 'cores', 'memory'],
        initial: ({ group }) => ({ [CONTROL]: String(row[CONTROL]), workers: String(sizeOf(group) ?? 1) }),
        extra: { [CONTROL]: { type: 'integer', required: true } },
        absent: ({ group }) => (sizeOf(group) === undefined ? [] : ['cores', 'memory']),
        needed: () => ['workers'],
        choices: { [CONTROL]: controlChoices() },
        suggestions: { group: [...row.groups.keys()] },
        notes: hostNotes,
        question: (params) => {
            const count =
                surplus(row[CONTROL], params[CONTROL]) + surplus(sizeOf(params.group), params.workers);
            if (!count) return undefined;
            const calls = [(more: Params) => request(spec.method, { ...params, ...more, name: row.name })];
            return {
                title: spec.title,
                verb,
                text: t('drainsFirst'),
                ...previewed({ calls, name: row.name }),
            };
        },
    };
}

function upgrade(row: Cluster): FormSpec {
    const next = row['upgrade-to'] ?? row['next-version'];
    return {
        ...specOf(row, 'upgrade', t('upgrade')),
        initial: { version: next ?? '' },
        needed: () => ['version'],
        notes: () => [
            { tone: 'info', text: t('aboutUpgrade') },
            !next && { text: t('noNewer', { version: row.version ?? '' }) },
        ],
    };
}

function kubeconfig(row: Cluster): FormSpec {
    const file = `${row.name}.kubeconfig`;
    return {
        ...specOf(row, 'kubeconfig', t('kubeconfig')),
        verb: t('download'),
        notes: () => [{ text: t('aboutKubeconfig') }],
        done: () => t('useKubeconfig', { file }),
        send: async (params) => {
            const text = await call('POST /cluster/kubernetes/{name}/kubeconfig', {
                ...params,
                name: row.name,
            });
            saveFile(new Blob([text], { type: 'application/octet-stream' }), file);
        },
    };
}

function volumes(row: Cluster): FormSpec {
    return {
        ...specOf(row, 'volumes', t('volumes')),
        ...volumeTexts(),
        verb: t('setUp'),
        initial: { storage: row.volumes ?? '', url: location.origin },
        choices: { storage: storageNames(undefined, 'images') },
        needed: () => ['storage', 'url'],
        notes: () => [{ text: t('aboutVolumes') }],
    };
}

function edit(row: Cluster): FormSpec {
    const { name } = row;
    return {
        method: 'PUT /cluster/kubernetes/{name}',
        title: `${common('edit')} · ${name}`,
        fixed: { name },
        first: ['replace-after', 'comment'],
        current: toValues(row),
        reread: () => call('GET /cluster/kubernetes/{name}', { name }),
    };
}

/** By the name of the side panel. */
export const clusterForms = new Map(Object.entries({ scale, upgrade, kubeconfig, volumes, edit }));

export function clusterVerbs() {
    return [
        {
            name: 'kubeconfig',
            icon: 'template',
            label: t('kubeconfig'),
            method: 'POST /cluster/kubernetes/{name}/kubeconfig',
        },
        {
            name: 'scale',
            icon: 'expand',
            label: fleets('scale'),
            method: 'POST /cluster/kubernetes/{name}/scale',
        },
        {
            name: 'upgrade',
            icon: 'upload',
            label: t('upgrade'),
            method: 'POST /cluster/kubernetes/{name}/upgrade',
        },
        {
            name: 'volumes',
            icon: 'storage',
            label: t('volumes'),
            method: 'POST /cluster/kubernetes/{name}/volumes',
        },
        { name: 'edit', icon: 'edit', label: common('edit'), method: 'PUT /cluster/kubernetes/{name}' },
    ] as const;
}

export function deletionOfCluster(name: string): Deletion {
    return {
        text: t('aboutDeletion'),
        ...previewedRemoval(name, (params) => call('DELETE /cluster/kubernetes/{name}', { ...params, name })),
    };
}
