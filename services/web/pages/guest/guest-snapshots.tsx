// Takes a snapshot of a guest and rolls it back. It tells beforehand if the disks allow no snapshot.
import { useState } from 'preact/hooks';
import { nameGuests, requestGuest } from '../../app/guest-calls';
import { lacksOn } from '../../app/rights';
import { isAtollAt } from '../../app/sites';
import { waitForTask } from '../../app/tasks';
import { formatOfDisk, isUnused, ownDisks, type Disk } from '../../core/guest/guest-config';
import type { Params } from '../../core/request';
import type { Guest } from '../../core/resource';
import { toValues, type Values } from '../../core/schema';
import { snapshotTitle } from '../../core/timeline';
import { runChange, useFresh, type Row } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel } from '../../forms/panel';
import type { FormNote } from '../../forms/use-form';
import { ask, confirm } from '../../ui/dialog';
import { previewed } from '../../ui/preview';
import { t } from '../../texts/snapshots';
import { addressOf, methodOf } from './guest-config';
import type { GuestProps } from './guest-tabs';

async function convert(guest: Guest, disks: Disk[]): Promise<void> {
    for (const { name, volume } of disks) {
        const params = { disk: name, storage: volume.split(':')[0], format: 'qcow2', delete: 1 };
        await waitForTask(await requestGuest(guest, 'POST', '/move_disk', params));
    }
}

/** Returns undefined if the guest can have snapshots, and otherwise the disks that a conversion would help. */
async function readObstacle(guest: Guest): Promise<Disk[] | undefined> {
    const { hasFeature } = await requestGuest<Row>(guest, 'GET', '/feature', { feature: 'snapshot' });
    if (hasFeature) return undefined;
    const config: Values =
        guest.type === 'qemu' ? toValues(await requestGuest<Row>(guest, 'GET', '/config')) : {};
    const isImage = (name: string) => !isUnused(name) && !/^(efidisk|tpmstate)/.test(name);
    return ownDisks(config).filter(({ name }) => isImage(name) && formatOfDisk(config[name]) !== 'qcow2');
}

/** Returns the note that says why the guest cannot have snapshots, with the cure. */
export function useSnapshotObstacle(guest: Guest): FormNote | undefined {
    const [converting, setConverting] = useState(false);
    const wanted = !guest.template && !lacksOn(guest, 'POST ~/snapshot');
    const disks = useFresh(`feature ${guest.id}`, async () =>
        wanted ? readObstacle(guest) : undefined,
    ).data;
    if (!disks) return undefined;
    if (converting) return { text: t('converting'), tone: 'info', blocks: true };
    const hardware = { label: t('showDisks'), href: `/guest/${guest.vmid}/hardware` };
    if (disks.length === 0) return { text: t('foreignDisk'), cure: hardware, blocks: true };
    const names = disks.map(({ name }) => name).join(', ');
    const run = async () => {
        const question = {
            title: t('convertQuestion', { names }),
            text: t('convertText'),
            verb: t('convert'),
        };
        if (!(await confirm({ ...question, harmless: true }))) return;
        setConverting(true);
        await runChange(`${t('convert')} · ${names}`, convert(guest, disks));
        setConverting(false);
    };
    const cure = { label: t('convert'), run, refusal: lacksOn(guest, 'POST ~/move_disk') };
    return { text: t('rawDisks', { names, count: disks.length }), cure, blocks: true };
}

export function TakeSnapshot({ guest, obstacle }: GuestProps & { obstacle?: FormNote }) {
    const [snapname] = useState(
        () => `snap-${new Date().toLocaleString('sv').replace(/[-:]/g, '').replace(' ', '-')}`,
    );
    return (
        <FormPanel
            title={t('take')}
            verb={t('take')}
            method={methodOf(guest, 'POST', '/snapshot')}
            fixed={addressOf(guest)}
            initial={{ snapname }}
            first={['snapname', 'display-name', 'vmstate', 'description']}
            absent={() => (guest.status === 'running' ? [] : ['vmstate'])}
            labels={{ snapname: t('name') }}
            help={{ snapname: '', vmstate: t('memoryHelp') }}
            notes={() => [obstacle]}
            wait
            onClose={closePanel}
        />
    );
}

export async function rollBack(guest: Guest, snapshot: Row): Promise<void> {
    const name = snapshotTitle(snapshot);
    const canKeep = isAtollAt(guest.site) && !lacksOn(guest, 'POST ~/snapshot');
    const canDiscard =
        isAtollAt(guest.site) && !lacksOn(guest, 'POST ~/snapshot/{snapname}/rollback', { 'for-good': 1 });
    const keep = { name: 'keep-current', label: t('keepCurrent'), checked: false };
    const forGood = { name: 'for-good', label: t('discardCurrent'), checked: false };
    const start = { name: 'start', label: t('startAfterwards'), checked: guest.status !== 'stopped' };
    const call = (params: Params) =>
        requestGuest(guest, 'POST', '/snapshot/{snapname}/rollback', {
            ...params,
            snapname: String(snapshot.name),
        });
    const answer = await ask({
        title: t('rollBackQuestion', { guest: nameGuests([guest]), name }),
        verb: t('rollBack'),
        ...previewed({
            calls: [call],
            name: guest.name,
            options: [
                ...(canKeep ? [keep] : []),
                ...(canDiscard ? [forGood] : []),
                ...(snapshot.vmstate ? [] : [start]),
            ],
        }),
    });
    if (answer) await runChange(`${t('rollBack')} · ${name}`, call(Object.fromEntries(answer) as Params));
}
