// The address of a guest that does not exist. It offers the deleted guests that had the id.
import { call } from '../../app/api';
import { isSilent, type SavedGuest } from '../../app/deleted-guests';
import { hasPlace } from '../../app/sites';
import { useFresh } from '../../forms/data';
import { t as common } from '../../texts/common';
import { t } from '../../texts/guest';
import { Empty, Loaded } from '../../ui/parts';
import { DeletedCard, SilentStorages } from '../backup/bring-back';

const timeOf = (row: SavedGuest) => row.deleted ?? row.time ?? 0;

async function readFormerGuests(vmid: string): Promise<SavedGuest[]> {
    if (!hasPlace('/backups') || !/^[1-9]\d{2,8}$/.test(vmid)) return [];
    const rows = await call('GET /cluster/backup-info/guests', { guest: vmid, deleted: true });
    return rows.sort((a, b) => timeOf(b) - timeOf(a));
}

export default function MissingGuest({ vmid }: { vmid: string }) {
    return (
        <Loaded from={useFresh(vmid, () => readFormerGuests(vmid))}>
            {(rows) => (
                <div class="page">
                    <SilentStorages rows={rows} />
                    {rows.map((row) => !isSilent(row) && <DeletedCard key={row.guest} row={row} />)}
                    {rows.every(isSilent) && (
                        <Empty title={t('noGuest', { vmid })} text={t('noGuestWhy')}>
                            <a href="/guests">{common('guests')}</a>
                        </Empty>
                    )}
                </div>
            )}
        </Loaded>
    );
}
