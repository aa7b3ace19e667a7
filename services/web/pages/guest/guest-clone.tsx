// The side panel that clones a VM or container.
import { neededPool } from '../../app/guest-pools';
import { call } from '../../app/methods';
import { useApi, useLoad } from '../../app/use-api';
import { isOn } from '../../core/schema';
import { snapshotTitle } from '../../core/timeline';
import { nodeNames, storageChoices } from '../../forms/choices';
import type { Row } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel } from '../../forms/panel';
import { Loaded } from '../../ui/parts';
import { t } from '../../texts/snapshots';
import { addressOf, methodOf } from './guest-config';
import type { GuestProps } from './guest-tabs';

export default function GuestClone({ guest }: GuestProps) {
    const content = guest.type === 'qemu' ? 'images' : 'rootdir';
    const rows = useApi<Row[]>(methodOf(guest, 'GET', '/snapshot'), addressOf(guest)).data ?? [];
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
                        ...(neededPool(String(newid)) ? ['pool'] : []),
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
                    labels={{ newid: t('newId'), full: t('full'), snapname: t('parent') }}
                    help={{ newid: '', snapname: '', storage: '', target: '', full: t('fullHelp') }}
                    effective={{ snapname: t('presentState'), storage: t('sameStorage'), target: guest.node }}
                    onClose={closePanel}
                />
            )}
        </Loaded>
    );
}
