// The views of one backup in the side panel: the form that restores it, and its configuration.
import { request } from '../../app/api';
import { requestGuest } from '../../app/guest-calls';
import { neededPool } from '../../app/guest-pools';
import { call } from '../../app/methods';
import { findGuest } from '../../app/resources';
import { lacksOn } from '../../app/rights';
import { requestWithWarnings } from '../../app/tasks';
import { useLoad } from '../../app/use-api';
import { parseGuestFile } from '../../core/backup';
import { ownDisks } from '../../core/guest/guest-config';
import type { Guest } from '../../core/resource';
import { isOn, toText, type Values } from '../../core/schema';
import { Answer } from '../../forms/answer';
import { storageChoices, storageNames } from '../../forms/choices';
import { runChange, type Row } from '../../forms/data';
import { Form } from '../../forms/form';
import { closePanel } from '../../forms/panel';
import { Radios } from '../../forms/radios';
import type { FormNote, FormSpec } from '../../forms/use-form';
import { confirm } from '../../ui/dialog';
import { Note } from '../../ui/note';
import { Facts, Loaded } from '../../ui/parts';
import { previewedRequest } from '../../ui/preview';
import { t } from '../../texts/backups';
import { t as common } from '../../texts/common';
import { t as hardware } from '../../texts/hardware';
import { describeDevice, describeMemory, describeProcessor } from '../guest/guest-describe';

export interface BackupProps {
    node: string;
    backup: Row;
}

interface Plan extends BackupProps {
    freeId: string;
    /** The settings in the backup; empty if they cannot be read. */
    saved: Values;
    /** The guest that the backup can replace. */
    original?: Guest;
}

const OF_NEW_GUEST = ['vmid', 'name', 'hostname', 'display-name', 'unique', 'pool'];
const INPUTS = [
    'how',
    ...OF_NEW_GUEST,
    'storage',
    'start',
    'unprivileged',
    'live-restore',
    'cores',
    'memory',
    'bwlimit',
];

const isDamaged = (backup: Row) => (backup.verification as Row | undefined)?.state === 'failed';
const nameOf = (guest: Guest) => `${guest.name} (${guest.vmid})`;
const readText = (node: string, volume: string) =>
    request<string>('GET /nodes/{node}/vzdump/extractconfig', { node, volume });

async function shutDown(guest: Guest): Promise<void> {
    const label = `${t('shutDown')} · ${nameOf(guest)}`;
    if (await confirm({ title: `${label}?`, verb: t('shutDown') }))
        await runChange(label, requestGuest(guest, 'POST', '/status/shutdown'));
}

function obstacleToReplace(guest: Guest, node: string): FormNote | undefined {
    if (guest.node !== node) {
        const cure = { label: t('openGuest'), href: `/guest/${guest.vmid}/backups` };
        return { text: t('otherNode', { name: nameOf(guest), node: guest.node }), cure, blocks: true };
    }
    if (guest.status === 'stopped') return undefined;
    const refusal = lacksOn(guest, 'POST ~/status/shutdown');
    const cure = { label: t('shutDown'), run: () => void shutDown(guest), refusal };
    return { text: t('stillRuns', { name: nameOf(guest) }), cure, blocks: true };
}

/** The choice between a new guest and the original. */
function choiceOfTarget({ node, backup, freeId, original }: Plan): Partial<FormSpec> {
    const replaces = (values: Values) => (values.how === 'replace' ? original : undefined);
    const options = [
        { value: 'new', label: t('asNew'), detail: t('asNewDetail') },
        ...(original
            ? [
                  {
                      value: 'replace',
                      label: t('replace', { name: nameOf(original) }),
                      detail: t('replaceDetail'),
                  },
              ]
            : []),
    ];
    return {
        controls: { how: (input) => <Radios {...input} options={options} /> },
        absent: (values) => (replaces(values) ? OF_NEW_GUEST : []),
        toRequest: (values) =>
            replaces(values) ? { ...values, vmid: String(original!.vmid), force: '1' } : values,
        notes: (values, set) => {
            if (replaces(values)) return [obstacleToReplace(original!, node)];
            const cure = { label: t('useId', { id: freeId }), run: () => set('vmid', freeId) };
            return [
                findGuest(values.vmid) && { text: t('idInUse', { id: values.vmid }), cure, blocks: true },
            ];
        },
        question: (params) => {
            if (!params.force || !original) return undefined;
            const title = t('replaceQuestion', { name: nameOf(original) });
            const method = `POST /nodes/{node}/${original.type}`;
            return {
                text: isDamaged(backup) ? t('isDamaged') : undefined,
                title,
                verb: t('restore'),
                ...previewedRequest(method, params, original.name),
            };
        },
    };
}

function SavedFacts({ backup, saved }: Plan) {
    if (Object.keys(saved).length === 0) return null;
    const guest = { type: backup.subtype === 'qemu' ? 'qemu' : 'lxc' } as Guest;
    const disks = ownDisks(saved).map(({ name }) => <div>{describeDevice(guest, name, saved[name])}</div>);
    return (
        <Facts
            facts={[
                [common('name'), saved['display-name'] ?? saved.name ?? saved.hostname],
                [hardware('processor'), describeProcessor(guest, saved)],
                [hardware('memory'), describeMemory(guest, saved)],
                [hardware('disks'), disks.length > 0 && disks],
                [
                    t('mode'),
                    guest.type === 'lxc' && t(isOn(saved.unprivileged) ? 'unprivileged' : 'privileged'),
                ],
            ]}
        />
    );
}

function RestoreForm(plan: Plan) {
    const { node, backup, saved, freeId } = plan;
    const volid = toText(backup.volid);
    const isVm = backup.subtype === 'qemu';
    const method = `POST /nodes/{node}/${isVm ? 'qemu' : 'lxc'}`;
    const storages = storageNames(node, isVm ? 'images' : 'rootdir');
    // If one storage must take all volumes, that of a container's root is the first choice.
    const before = ownDisks(saved)
        .toSorted((a, b) => Number(b.name === 'rootfs') - Number(a.name === 'rootfs'))
        .map(({ volume }) => volume.split(':')[0]);
    const returns = before.every((name) => storages.includes(name));
    const storage = returns ? '' : (before.find((name) => storages.includes(name)) ?? storages[0] ?? '');
    return (
        <Form
            {...choiceOfTarget(plan)}
            title={t('restore')}
            verb={t('restore')}
            method={method}
            send={(params) => requestWithWarnings(method, params)}
            fixed={isVm ? { node, archive: volid } : { node, ostemplate: volid, restore: 1 }}
            extra={{
                how: { type: 'string' },
                ...(!isVm && { unprivileged: { type: 'boolean', default: isOn(saved.unprivileged) } }),
            }}
            initial={{
                how: 'new',
                vmid: freeId,
                pool: neededPool(freeId, plan.original?.pool),
                unique: '1',
                storage,
            }}
            first={['how', 'vmid', 'name', 'hostname', 'display-name', 'storage', 'start']}
            only={INPUTS}
            labels={{ how: t('restore'), vmid: t('restoreAs'), storage: t('restoreTo') }}
            help={{ vmid: '', storage: '', start: '' }}
            effective={{ ...saved, storage: t('originalStorages') }}
            choices={{ storage: storageChoices(node, isVm ? 'images' : 'rootdir') }}
            onClose={closePanel}
        >
            {isDamaged(backup) && <Note text={t('isDamaged')} />}
            <SavedFacts {...plan} />
        </Form>
    );
}

/** Proposes a new guest. The other choice replaces the guest that the backup comes from, after a question. */
export function Restore({ node, backup, vmid }: BackupProps & { vmid?: number }) {
    const volid = toText(backup.volid);
    const found = useLoad(volid, () =>
        Promise.all([call('GET /cluster/nextid', {}), readText(node, volid).catch(() => '')]),
    );
    const guest = findGuest(vmid ?? toText(backup.vmid));
    const original = guest?.type === backup.subtype ? guest : undefined;
    return (
        <Loaded from={found}>
            {([id, text]) => (
                <RestoreForm
                    {...{ node, backup, original }}
                    freeId={String(id)}
                    saved={parseGuestFile(text)}
                />
            )}
        </Loaded>
    );
}

export function BackupConfiguration({ node, backup }: BackupProps) {
    const volume = toText(backup.volid);
    return (
        <Loaded from={useLoad(volume, () => readText(node, volume))}>
            {(data) => <Answer data={data} />}
        </Loaded>
    );
}
