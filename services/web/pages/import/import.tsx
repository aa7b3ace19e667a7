// The place that imports machines from an ESXi host or from OVA files.
import { useState } from 'preact/hooks';
import { call } from '../../app/api';
import { neededPool } from '../../app/guest-pools';
import { findGuest } from '../../app/resources';
import { lacks } from '../../app/rights';
import { query, setQuery } from '../../app/router';
import { useCall } from '../../app/use-api';
import { runEach } from '../../core/bulk';
import { freeId, isRunning, type Target } from '../../core/machine-import';
import { storageNames } from '../../forms/choices';
import { useFresh } from '../../forms/data';
import { openPanel, Split } from '../../forms/panel';
import { Button } from '../../ui/button';
import { Card, Head, Loaded } from '../../ui/parts';
import { t as gallery } from '../../texts/gallery';
import { t } from '../../texts/machine-import';
import { onlineNodes, storageFor } from '../create/create';
import { NodeChooser } from '../create/create-gallery';
import { MachineList, type Selected, type Selection } from './import-machines';
import { CALLS_AT_ONCE, isBeingImported, Runs, startImports } from './import-runs';
import { hostNames, readMachines, SourcePanel, type Machine } from './import-source';
import { completeTarget, Select, TargetCard, useBridges } from './import-target';
import { PveLink } from './pve-links';
import './import.css';

const FIRST_ID = 100;

const isTaken = (vmid: number) => findGuest(vmid) !== undefined || isBeingImported(vmid);

function withNewItems(items: Selected[], machines: Machine[], firstId: number): Selected[] {
    return machines.reduce((all, { volid, title, place, size }) => {
        const vmid = freeId(firstId, (id) => isTaken(id) || all.some((item) => Number(item.vmid) === id));
        return [...all, { volid, title, place, size, vmid: String(vmid), name: '' }];
    }, items);
}

function useSelection(node: string): Selection {
    const [items, setItems] = useState<Selected[]>([]);
    const firstId = Number(useCall('GET /cluster/nextid', {}).data ?? FIRST_ID);
    const change: Selection['change'] = (volid, changes) =>
        setItems((old) => old.map((item) => (item.volid === volid ? { ...item, ...changes } : item)));
    const read = async (volume: string, configuration?: string) => {
        const params = { node, storage: volume.split(':')[0], volume, configuration };
        change(volume, { metadata: undefined, error: undefined });
        await call('GET /nodes/{node}/storage/{storage}/import-metadata', params).then(
            (metadata) => change(volume, { metadata, name: metadata['create-args']?.name ?? '' }),
            (error) => change(volume, { error }),
        );
    };
    const isIn = (list: Machine[], { volid }: Machine) => list.some((other) => other.volid === volid);
    return {
        items,
        change,
        check: (volid, configuration) => void read(volid, configuration),
        add(machines) {
            const added = machines.filter((machine) => !isIn(items, machine));
            setItems((old) => withNewItems(old, added, firstId));
            void runEach(added, CALLS_AT_ONCE, ({ volid }) => read(volid));
        },
        remove: (machines) => setItems((old) => old.filter((item) => !isIn(machines, item))),
        hasFreeId: ({ vmid }) =>
            /^[1-9]\d{2,8}$/.test(vmid) &&
            !isTaken(Number(vmid)) &&
            items.filter((item) => item.vmid === vmid).length === 1,
    };
}

function refusalOf({ items, hasFreeId }: Selection, target: Target): string | undefined {
    const unready = items.find((item) => !item.metadata || isRunning(item.metadata) || !hasFreeId(item));
    if (items.length === 0) return t('chooseFirst');
    if (unready) return t('notReady', { name: unready.title });
    return target.storage
        ? lacks('POST /nodes/{node}/qemu', {
              storage: target.storage,
              vmid: items[0].vmid,
              pool: neededPool(items[0].vmid),
          })
        : t('noStorage');
}

function SourceRow({ node, host }: { node: string; host: string }) {
    return (
        <div class="import-source">
            <Select
                name="source"
                label={t('source')}
                value={host}
                choices={[...hostNames(node), { value: '', label: t('files') }]}
                onChange={(value) => setQuery({ host: value || '-' })}
            />
            <Button refusal={lacks('POST /storage')} onClick={() => openPanel({ action: 'connect' })}>
                {t('connect')}
            </Button>
            {!host && (
                <Button
                    icon="upload"
                    refusal={storageFor(node, 'import') ? undefined : gallery('noStorage')}
                    onClick={() => openPanel({ action: 'upload' })}
                >
                    {t('upload')}
                </Button>
            )}
        </div>
    );
}

function ImportForm({ node, host }: { node: string; host: string }) {
    const [edits, setEdits] = useState<Partial<Target>>({});
    const selection = useSelection(node);
    const { items } = selection;
    // Each list of a host costs a login, so the page does not repeat it.
    const machines = useFresh(
        `${host} ${storageNames(node)}`,
        () => readMachines(node, host),
        host ? 0 : undefined,
    );
    const facts = {
        node,
        isHost: !!host,
        bridges: useBridges(node),
        machines: items.flatMap((item) => item.metadata ?? []),
    };
    const target = completeTarget(facts, edits);
    const submit = () => {
        void startImports(node, items, { ...target, pool: neededPool(items[0].vmid) });
        selection.remove(items);
        document.querySelector('.form-page > .page')?.scrollTo(0, 0);
    };
    return (
        <div class="form-page">
            <Head title={t('title')}>
                <span class="desktop">
                    <PveLink />
                </span>
                <NodeChooser node={node} />
            </Head>
            <div class="page">
                <Runs selectAgain={(item) => selection.add([item])} />
                <div class="import-columns">
                    <Card title={t('machines')}>
                        <div class="stack">
                            <SourceRow node={node} host={host} />
                            <Loaded from={machines}>
                                {(found) =>
                                    found.length > 0 ? (
                                        <MachineList machines={found} selection={selection} />
                                    ) : (
                                        <p class="muted">{t(host ? 'noMachines' : 'noFiles')}</p>
                                    )
                                }
                            </Loaded>
                        </div>
                    </Card>
                    <TargetCard
                        facts={facts}
                        target={target}
                        edit={(changes) => setEdits({ ...edits, ...changes })}
                    />
                </div>
            </div>
            <div class="buttons form-buttons">
                <Button kind="main" refusal={refusalOf(selection, target)} onClick={submit}>
                    {items.length > 1 ? t('submitCount', { count: items.length }) : t('submit')}
                </Button>
            </div>
        </div>
    );
}

export default function ImportMachines() {
    const nodes = onlineNodes();
    const node = nodes.find((name) => name === query.value.get('node')) ?? nodes[0] ?? '';
    const hosts = hostNames(node);
    const wanted = query.value.get('host') ?? hosts[0];
    const host = hosts.find((name) => name === wanted) ?? '';
    return (
        <Split panel={<SourcePanel node={node} />}>
            <ImportForm key={`${node} ${host}`} node={node} host={host} />
        </Split>
    );
}
