// A list of backups, newest first, for a storage. The time line of a guest shares its actions.
import { call, request } from '../../app/api';
import { nameOfSaved, readDeletedGuests, type SavedGuest } from '../../app/deleted-guests';
import { findGuest } from '../../app/resources';
import { lacks } from '../../app/rights';
import { useLoad } from '../../app/use-api';
import { isOn, toText } from '../../core/schema';
import { formatValue } from '../../forms/answer';
import type { Row } from '../../forms/data';
import { Section, type RowAction } from '../../forms/section';
import type { Method } from '../../gen/api';
import { Button } from '../../ui/button';
import { previewedRemoval } from '../../ui/preview';
import { t as files } from '../../texts/backup-files';
import { t } from '../../texts/backups';
import { BackupFiles } from './backup-files';
import { pruneStorage } from './backup-prune';
import { BackupConfiguration, Restore } from './backup-restore';
import { BackupState } from './backup-state';

export const CONTENT = '/nodes/{node}/storage/{storage}/content';

export const storageOf = (row: Row) => toText(row.volid).split(':')[0];

export function nameOfBackup(row: Row): string {
    return t('backupOf', { vmid: toText(row.vmid), time: formatValue('ctime', row.ctime) });
}

/** `vmid` is the guest that a restore can replace; by default the one in the name of the backup. */
export function backupActions(node: string, vmid?: number): RowAction[] {
    const refusal =
        (method: Method) =>
        ({ volid }: Row) =>
            lacks(method, { node, volume: volid });
    return [
        {
            name: 'restore',
            icon: 'restart',
            label: t('restore'),
            refusal: refusal('GET /nodes/{node}/vzdump/extractconfig'),
            view: (backup) => <Restore {...{ node, backup, vmid }} />,
        },
        {
            name: 'files',
            icon: 'find',
            label: files('files'),
            refusal: refusal('GET /nodes/{node}/storage/{storage}/file-restore/list'),
            wide: true,
            view: (backup) => (
                <BackupFiles node={node} storage={storageOf(backup)} volume={toText(backup.volid)} />
            ),
        },
        {
            name: 'configuration',
            icon: 'list',
            label: t('configuration'),
            refusal: refusal('GET /nodes/{node}/vzdump/extractconfig'),
            view: (backup) => <BackupConfiguration {...{ node, backup }} />,
        },
    ];
}

/** How a section edits and deletes a backup. */
export function backupChanges(node: string) {
    const addressOf = (row: Row) => ({ node, storage: storageOf(row), volume: toText(row.volid) });
    return {
        edit: (row: Row) => ({
            fixed: addressOf(row),
            reread: async () => ({ ...(await call(`GET ${CONTENT}/{volume}`, addressOf(row))) }),
        }),
        remove: (row: Row) =>
            !isOn(row.protected) &&
            previewedRemoval(toText(row.vmid) || storageOf(row), (params) =>
                request(`DELETE ${CONTENT}/{volume}`, { ...params, ...addressOf(row) }),
            ),
    };
}

/** deleted: the deleted guests by their keys. */
function guestOf(row: Row, deleted: Map<string | undefined, SavedGuest>): string {
    const vmid = toText(row.vmid);
    const former = deleted.get(`${vmid}-${toText(row.identity).slice(0, 8)}`);
    if (former) return nameOfSaved(former);
    const guest = findGuest(vmid);
    return guest && guest.type === row.subtype && !isOn(row.former)
        ? `${guest.name} (${vmid})`
        : `${row.subtype === 'qemu' ? 'VM' : 'CT'} ${vmid}`;
}

export function StorageBackups({ node, storage }: { node: string; storage: string }) {
    const { data = [] } = useLoad(storage, readDeletedGuests);
    const deleted = new Map(data.map((row) => [row.guest, row]));
    return (
        <Section
            thing="backup"
            title={t('backups')}
            api={CONTENT}
            item={`${CONTENT}/{volume}`}
            id="volid"
            nameOf={nameOfBackup}
            params={{ node, storage }}
            read={() => call(`GET ${CONTENT}`, { node, storage, content: 'backup' })}
            order={(a, b) => Number(b.ctime) - Number(a.ctime)}
            columns={[
                { title: t('time'), cell: (row) => formatValue('ctime', row.ctime) },
                { title: t('guest'), cell: (row) => guestOf(row, deleted) },
                'size',
                'format',
                { title: t('state'), cell: (row) => <BackupState row={row} /> },
                'notes',
            ]}
            empty={t('none')}
            add={false}
            {...backupChanges(node)}
            actions={backupActions(node)}
        >
            <Button
                refusal={lacks('DELETE /nodes/{node}/storage/{storage}/prunebackups', { node, storage })}
                onClick={() => pruneStorage(node, storage)}
            >
                {t('prune')}
            </Button>
        </Section>
    );
}
