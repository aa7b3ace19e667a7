// The side panel that clones a VM or container.
import { requestGuest } from '../../app/guest-calls';
import { choosesPool, neededPool } from '../../app/guest-pools';
import { call } from '../../app/methods';
import { lacksOn } from '../../app/rights';
import { useLoad } from '../../app/use-api';
import type { Guest } from '../../core/resource';
import { isOn } from '../../core/schema';
import { snapshotTitle } from '../../core/timeline';
import { nodeNames, storageChoices } from '../../forms/choices';
import { runChange, useFreshApi, type Row } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel } from '../../forms/panel';
import type { FormNote, FormState } from '../../forms/use-form';
import { Loaded } from '../../ui/parts';
import { t } from '../../texts/snapshots';
import { addressOf, methodOf } from './guest-config';
import { shutdownCure } from './guest-shutdown-cure';
import type { GuestProps } from './guest-tabs';

/** A running container can be cloned only from a snapshot. */
function runningNotes(guest: Guest, set: FormState['set']): FormNote[] {
    if (guest.type !== 'lxc' || guest.status === 'stopped') return [];

    const take = async () => {
        const snapname = `clone-${new Date().toLocaleString('sv').replace(/[-:]/g, '').replace(' ', '-')}`;
        if (
            await runChange(
                `${t('take')} · ${snapname}`,
                requestGuest(guest, 'POST', '/snapshot', { snapname }),
            )
        )
            set('snapname', snapname);
    };
    const cure = { label: t('take'), run: take, refusal: lacksOn(guest, 'POST ~/snapshot') };
    return [
        { text: t('cloneNeedsSnapshot'), cure, blocks: true, leads: true },
        { text: t('cloneAfterShutdown'), cure: shutdownCure(guest), tone: 'info', leads: true },
    ];
}

export default function GuestClone({ guest }: GuestProps) {
    const content = guest.type === 'qemu' ? 'images' : 'rootdir';
    const rows = useFreshApi<Row[]>(methodOf(guest, 'GET', '/snapshot'), addressOf(guest)).data ?? [];
    const snapshots = rows
        .filter(({ name }) => name !== 'current')
        .map((row) => ({ value: String(row.name), label: snapshotTitle(row) }));
    return (
        <Loaded from={useLoad('newid', () => call('GET /cluster/nextid', {}))}>
            {(newid) => (
                <FormPanel
                    title={t('clone')}
                    verb={t('clone')}
                    method={methodOf(guest, 'POST', '/clone')}
                    fixed={addressOf(guest)}
                    initial={{ newid: String(newid), pool: neededPool(String(newid), guest.pool) }}
                    first={[
                        'name',
                        'hostname',
                        'display-name',
                        'newid',
                        ...(choosesPool(String(newid)) ? ['pool'] : []),
                        'snapname',
                        'full',
                        'storage',
                        'target',
                    ]}
                    absent={({ full }) => [
                        ...(guest.template ? [] : ['full']),
                        ...(guest.template && !isOn(full) ? ['storage', 'format', 'bwlimit'] : []),
                        ...(snapshots.length > 0 ? [] : ['snapname']),
                        ...(nodeNames().length > 1 ? [] : ['target']),
                    ]}
                    choices={{
                        snapname: snapshots,
                        storage: storageChoices(guest.node, content),
                        target: nodeNames(),
                    }}
                    notes={({ snapname }, set) => (snapname ? [] : runningNotes(guest, set))}
                    labels={{ newid: t('newId'), full: t('full'), snapname: t('parent') }}
                    help={{ newid: '', snapname: '', storage: '', target: '', full: t('fullHelp') }}
                    effective={{ snapname: t('presentState'), storage: t('sameStorage'), target: guest.node }}
                    onClose={closePanel}
                />
            )}
        </Loaded>
    );
}
