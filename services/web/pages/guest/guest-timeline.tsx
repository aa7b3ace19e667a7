// One time line of a guest's snapshots and backups. The snapshots form a tree that ends in "Now".
import { call, describeError } from '../../app/api';
import { requestGuest } from '../../app/guest-calls';
import { callOn, lacksOn, may } from '../../app/rights';
import { query } from '../../app/router';
import type { Guest } from '../../core/resource';
import { EVERY } from '../../core/rights';
import { toText } from '../../core/schema';
import { snapshotTitle } from '../../core/timeline';
import { storageNames } from '../../forms/choices';
import type { Row } from '../../forms/data';
import { openPanel } from '../../forms/panel';
import { Section, type RowAction } from '../../forms/section';
import { Button } from '../../ui/button';
import { Note } from '../../ui/note';
import { previewedRemoval } from '../../ui/preview';
import { t as jobs } from '../../texts/backup-jobs';
import { t as backups } from '../../texts/backups';
import { t } from '../../texts/snapshots';
import { backupActions, backupChanges, CONTENT, nameOfBackup } from '../backup/backup-list';
import { addressOf, methodOf } from './guest-config';
import { CopyTabs } from './guest-copy-tabs';
import { rollBack, TakeSnapshot, useSnapshotObstacle } from './guest-snapshots';
import type { GuestProps } from './guest-tabs';
import { Timeline } from '../activity/timeline';

const isSnapshot = (row: Row) => row.kind === 'snapshot';
const isBackup = (row: Row) => row.kind === 'backup';

/** A storage that does not answer gives a row of the kind "problem". */
async function readBackups({ node, vmid }: Guest): Promise<Row[]> {
    const read = (storage: string) =>
        call(`GET ${CONTENT}`, { node, storage, vmid, content: 'backup' }).then(
            (rows): Row[] => rows.map((row) => ({ ...row, kind: 'backup', id: row.volid })),
            (error) => [
                { kind: 'problem', id: backups('unreadable', { storage, reason: describeError(error) }) },
            ],
        );
    if (!may('POST /nodes/{node}/vzdump', { vmid }))
        return [{ kind: 'problem', id: t('backupsNeedGuestRight') }];
    const storages = storageNames(node, 'backup');
    if (storages.length === 0 && !may(`GET ${CONTENT}`, { storage: EVERY }))
        return [{ kind: 'problem', id: t('backupsNeedStorageRight') }];
    return (await Promise.all(storages.map(read))).flat();
}

async function readRows(guest: Guest): Promise<Row[]> {
    const [snapshots, saved] = await Promise.all([
        requestGuest<Row[]>(guest, 'GET', '/snapshot'),
        readBackups(guest),
    ]);
    const kindOf = (row: Row) => (row.name === 'current' ? 'now' : 'snapshot');
    return [...snapshots.map((row) => ({ ...row, kind: kindOf(row), id: row.name })), ...saved];
}

function actionsOf(guest: Guest): RowAction[] {
    const rollback: RowAction = {
        name: 'rollback',
        icon: 'restart',
        label: t('rollBack'),
        applies: (row) => isSnapshot(row) && !row.snapstate,
        refusal: lacksOn(guest, 'POST ~/snapshot/{snapname}/rollback'),
        run: (row) => void rollBack(guest, row),
    };
    return [
        rollback,
        ...backupActions(guest.node, guest.vmid).map((action) => ({ ...action, applies: isBackup })),
    ];
}

function TimelineSection({ guest }: GuestProps) {
    const obstacle = useSnapshotObstacle(guest);
    const isTaking = query.value.has('add') && !guest.template;
    const backup = backupChanges(guest.node);
    const snapshot = (row: Row) => ({ ...addressOf(guest), snapname: toText(row.name) });
    const editSnapshot = (row: Row) => ({
        method: methodOf(guest, 'PUT', '/snapshot/{snapname}/config'),
        fixed: snapshot(row),
        first: ['display-name', 'description'],
        reread: async () => row,
    });
    const removeSnapshot = (row: Row) => ({
        ...previewedRemoval(toText(row.name), (params) =>
            requestGuest(guest, 'DELETE', '/snapshot/{snapname}', { ...params, ...snapshot(row) }),
        ),
        calls: callOn(guest, 'DELETE ~/snapshot/{snapname}'),
    });
    return (
        <Section
            title={t('timeline')}
            api={CONTENT}
            item={`${CONTENT}/{volume}`}
            params={addressOf(guest)}
            id="id"
            nameOf={(row) => (isBackup(row) ? nameOfBackup(row) : snapshotTitle(row))}
            read={() => readRows(guest)}
            columns={[]}
            layout={(rows, controls) => (
                <>
                    {obstacle && !isTaking && <Note {...obstacle} />}
                    <Timeline {...{ guest, rows, controls }} />
                </>
            )}

            add={false}
            edit={(row) => (isBackup(row) ? backup.edit(row) : isSnapshot(row) && editSnapshot(row))}
            remove={(row) => (isBackup(row) ? backup.remove(row) : isSnapshot(row) && removeSnapshot(row))}
            actions={actionsOf(guest)}
            panel={isTaking && <TakeSnapshot {...{ guest, obstacle }} />}
        >
            <Button
                icon="storage"
                refusal={lacksOn(guest, 'POST /nodes/{node}/vzdump')}
                onClick={() => openPanel({ action: 'backup' })}
            >
                {jobs('backUpNow')}
            </Button>
            {!guest.template && (
                <Button
                    kind="main"
                    icon="snapshot"
                    refusal={lacksOn(guest, 'POST ~/snapshot')}
                    onClick={() => openPanel({ add: '1' })}
                >
                    {t('take')}
                </Button>
            )}
        </Section>
    );
}

export default function GuestTimeline({ guest }: GuestProps) {
    return (
        <>
            <CopyTabs guest={guest} current="snapshots" />
            <TimelineSection guest={guest} />
        </>
    );
}
