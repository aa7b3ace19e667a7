// The ways out for a guest whose disks no other node has: move them, replicate them, or accept that.
import { call } from '../../app/api';
import { say } from '../../app/messages';
import { requestGuest } from '../../app/guest-calls';
import { findGuest, resourcesOf } from '../../app/resources';
import { lacks, may } from '../../app/rights';
import { waitForTask } from '../../app/tasks';
import { useLookups } from '../../app/use-api';
import { isCd, isCloudInit, isDisk, isUnused, withMedium } from '../../core/guest/guest-config';
import type { Guest } from '../../core/resource';
import { splitList, toValues, type Values } from '../../core/schema';
import { nodeNames } from '../../forms/choices';
import type { Row } from '../../forms/data';
import { Radios } from '../../forms/radios';
import type { FormNote, FormSpec } from '../../forms/use-form';
import { t as cluster } from '../../texts/cluster';
import { t } from '../../texts/ha';
import { language } from '../../words/words';
import { proposeJobId } from '../backup/replication-run';

export const REMEDY_INPUTS = ['remedy', 'shared-storage', 'replica-node'];

type Remedy = 'move' | 'replicate' | 'accept';

interface Findings {
    guest: Guest;
    /** The settings with a volume on a storage that is not shared. */
    local: Values;
    sharedStorages: string[];
    replicaNodes: string[];
    /** Why a remedy cannot work. */
    obstacles: Partial<Record<Remedy, FormNote | undefined>>;
}

/** A guest that can fail over has none of these. */
interface Check {
    needsWitness?: boolean;
    watchdog?: string;
    findings?: Findings;
}

export const sidOf = (guest: Guest) => `${guest.type === 'qemu' ? 'vm' : 'ct'}:${guest.vmid}`;
export const checkGuest = (guest: Guest) =>
    call('GET /cluster/ha/resources/{sid}/check', { sid: sidOf(guest) });

const storageOf = (setting: string) => /(?:^|,)(?:file=|volume=)?([^,=:/]+):/.exec(setting)?.[1];
const storagesOn = (node: string) => resourcesOf('storage').filter((storage) => storage.node === node);

function localSettings({ node }: Guest, config: Values): Values {
    const isLocal = (setting: string) =>
        storagesOn(node).some(({ name, shared }) => name === storageOf(setting) && !shared);
    return Object.fromEntries(
        Object.entries(config).filter(([name, value]) => isDisk(name) && !isUnused(name) && isLocal(value)),
    );
}

function moveObstacle(
    { guest, local, sharedStorages }: Omit<Findings, 'obstacles'>,
    hasSnapshots: boolean,
): FormNote | undefined {
    const place = `/guest/${guest.vmid}`;
    const needsStop = guest.type === 'lxc' || Object.values(local).some(isCloudInit);
    if (Object.keys(local).length === 0)
        return { text: t('cannotMoveForeign'), cure: { label: t('showDisks'), href: `${place}/hardware` } };
    if (sharedStorages.length === 0)
        return { text: t('cannotMoveNowhere'), cure: { label: t('addStorage'), href: '/storage?add=1' } };
    if (hasSnapshots)
        return {
            text: t('cannotMoveSnapshots'),
            cure: { label: t('showSnapshots'), href: `${place}/snapshots` },
        };
    if (needsStop && guest.status !== 'stopped') return { text: t('cannotMoveRunning') };
    return may('POST /nodes/{node}/qemu/{vmid}/move_disk', { vmid: guest.vmid })
        ? undefined
        : { text: t('cannotMoveRight') };
}

async function replicationObstacle({ node, vmid }: Guest, targets: string[]): Promise<FormNote | undefined> {
    if (!may('POST /cluster/replication', { vmid })) return { text: t('cannotReplicateRight') };
    const [{ obstacle }, jobs] = await Promise.all([
        call('GET /nodes/{node}/replication-check', { node, vmid }),
        call('GET /cluster/replication', {}),
    ]);
    if (obstacle) return { text: t('cannotReplicate', { reason: say(obstacle) }) };
    if (jobs.some((job) => Number(job.guest) === vmid))
        return {
            text: t('replicaIncomplete'),
            cure: { label: t('showReplication'), href: `/guest/${vmid}/replication` },
        };
    return targets.length > 0 ? undefined : { text: t('cannotReplicateNowhere') };
}

async function readFindings(guest: Guest): Promise<Findings> {
    const [config, snapshots] = await Promise.all([
        requestGuest<Row>(guest, 'GET', '/config'),
        requestGuest<Row[]>(guest, 'GET', '/snapshot'),
    ]);
    const local = localSettings(guest, toValues(config));
    const content = guest.type === 'qemu' ? 'images' : 'rootdir';
    const sharedStorages = storagesOn(guest.node)
        .filter((one) => one.shared && splitList(one.content ?? '').includes(content))
        .map(({ name }) => name);
    const hasStorages = (node: string) =>
        Object.values(local).every((setting) =>
            storagesOn(node).some(({ name }) => name === storageOf(setting)),
        );
    const replicaNodes = nodeNames().filter((node) => node !== guest.node && hasStorages(node));
    const found = { guest, local, sharedStorages, replicaNodes };
    const obstacles = {
        move: moveObstacle(found, snapshots.length > 1),
        replicate: await replicationObstacle(guest, replicaNodes),
    };
    return { ...found, obstacles };
}

const witnessCure = () => ({
    label: cluster('addWitness'),
    href: '/nodes?action=witness',
    refusal: lacks('POST /cluster/config/qdevice'),
});

async function readCheck(sid: string): Promise<Check> {
    const guest = findGuest(sid.replace(/.*:/, ''));
    if (!guest) return {};
    const { watchdog, 'local-storages': storages, 'needs-witness': needsWitness } = await checkGuest(guest);
    if (needsWitness) return { needsWitness: true };
    return { watchdog, findings: storages ? await readFindings(guest) : undefined };
}

/** A cloud-init drive has no data of its own, so it is made anew. A CD is ejected. */
async function moveDisk(guest: Guest, name: string, setting: string, storage: string): Promise<void> {
    const change = (params: Values) => requestGuest(guest, 'PUT', '/config', params);
    if (isCd(setting)) return void (await change({ [name]: withMedium(setting, '') }));
    if (isCloudInit(setting)) {
        await change({ delete: name });
        return void (await change({ [name]: `${storage}:cloudinit` }));
    }
    const [below, key] = guest.type === 'qemu' ? ['/move_disk', 'disk'] : ['/move_volume', 'volume'];
    await waitForTask(await requestGuest(guest, 'POST', below, { [key]: name, storage, delete: 1 }));
}

async function applyRemedy({ guest, local }: Findings, values: Values): Promise<void> {
    if (values.remedy === 'replicate') {
        const target = values['replica-node'];
        await call('POST /cluster/replication', {
            id: proposeJobId(String(guest.vmid), target),
            type: 'local',
            target,
            schedule: '*/15',
        });
    }
    if (values.remedy !== 'move') return;
    for (const [name, setting] of Object.entries(local))
        await moveDisk(guest, name, setting, values['shared-storage']);
}

export interface Remedies {
    /** The parts of a form with the input `sid`, or with `sid` fixed. */
    form: Required<Pick<FormSpec, 'extra' | 'controls' | 'labels' | 'help' | 'absent' | 'notes'>>;
    initial: (values: Values) => Values;
    choices: (values: Values) => Record<string, string[]>;
    /** Carries out the chosen remedy, if the guest needs one. */
    apply: (values: Values) => Promise<void>;
    /** Undefined while the check runs. */
    isNeeded: (values: Values) => boolean | undefined;
}

/** Checks the guest of a form, and offers the remedies that can work. One that is under HA has nothing to accept. */
export function useRemedies(sid?: string, isManaged = false): Remedies {
    const lookUp = useLookups(readCheck);
    // The answer has texts, so the key begins with their language.
    const checkOf = (values: Values) => lookUp(`${language.value}:${sid ?? values.sid ?? ''}`);
    const findingsOf = (values: Values) => checkOf(values)?.data?.findings;
    const offered = (values: Values) =>
        (['move', 'replicate', 'accept'] as const).filter(
            (remedy) =>
                findingsOf(values) &&
                !findingsOf(values)?.obstacles[remedy] &&
                !(isManaged && remedy === 'accept'),
        );
    const notes = (values: Values): (FormNote | false)[] => {
        const { needsWitness, watchdog, findings } = checkOf(values)?.data ?? {};
        const obstacles = Object.values(findings?.obstacles ?? {}).flatMap((note) => note ?? []);
        return [
            !!needsWitness && { text: t('needsWitness'), cure: witnessCure(), tone: 'bad', blocks: true },
            !isManaged &&
                !!watchdog && { text: t('noWatchdog', { reason: watchdog }), tone: 'bad', blocks: true },
            ...obstacles.map((note): FormNote => ({
                ...note,
                tone: 'info',
                blocks: offered(values).length === 0,
            })),
        ];
    };
    const radios: Required<FormSpec>['controls'][string] = (input, values) => (
        <div class="input-wide stack">
            <p>{t('localDisks', { node: findingsOf(values)?.guest.node ?? '' })}</p>
            <Radios
                {...input}
                options={offered(values).map((value) => ({
                    value,
                    label: t(`${value}Remedy`),
                    detail: t(`${value}Detail`),
                }))}
            />
        </div>
    );
    return {
        form: {
            extra: Object.fromEntries(
                REMEDY_INPUTS.map((name) => [name, { type: 'string', required: true }]),
            ),
            controls: { remedy: radios },
            labels: {
                remedy: t('remedy'),
                'shared-storage': t('sharedStorage'),
                'replica-node': t('replicaNode'),
            },
            help: { sid: '' },
            absent: (values) => [
                ...(findingsOf(values) ? [] : ['remedy']),
                ...(values.remedy === 'move' ? [] : ['shared-storage']),
                ...(values.remedy === 'replicate' ? [] : ['replica-node']),
            ],
            notes,
        },
        initial: (values) => ({
            remedy: offered(values)[0] ?? '',
            'shared-storage': findingsOf(values)?.sharedStorages[0] ?? '',
            'replica-node': findingsOf(values)?.replicaNodes[0] ?? '',
        }),
        choices: (values) => ({
            'shared-storage': findingsOf(values)?.sharedStorages ?? [],
            'replica-node': findingsOf(values)?.replicaNodes ?? [],
        }),
        apply: async (values) => {
            const findings = findingsOf(values);
            if (findings && offered(values).some((remedy) => remedy === values.remedy))
                await applyRemedy(findings, values);
        },
        isNeeded: (values) => checkOf(values) && findingsOf(values) !== undefined,
    };
}
