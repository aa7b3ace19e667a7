// A list of backups, newest first, for a storage or a guest.
import type { ComponentChildren } from 'preact';
import { call, request } from '../app/api';
import { query } from '../app/router';
import { isOn, toText } from '../core/schema';
import { formatValue } from '../forms/answer';
import type { Row } from '../forms/data';
import { openPanel } from '../forms/panel';
import { Section, type RowAction } from '../forms/section';
import { Button } from '../ui/button';
import { t as files } from '../words/backup-files';
import { t } from '../words/backups';
import { t as common } from '../words/common';
import { t as forms } from '../words/forms';
import { BackupFiles } from './backup-files';
import { PrunePanel } from './backup-prune';
import { BackupConfiguration, Restore } from './backup-restore';

export const CONTENT = '/nodes/{node}/storage/{storage}/content';

interface BackupListProps {
    node: string;
    /** The guest of these backups; without it, the list belongs to `storage`. */
    vmid?: number;
    storage?: string;
    read: () => Promise<Row[]>;
    children?: ComponentChildren;
    panel?: ComponentChildren;
}

const storageOf = (row: Row) => toText(row.volid).split(':')[0];

function describeState(row: Row) {
    const verified = (row.verification as Row | undefined)?.state;
    const marks = [
        isOn(row.protected) && t('protected'),
        row.encrypted && t('encrypted'),
        verified === 'ok' && t('verified'),
    ];
    return (
        <>
            {marks.filter(Boolean).join(', ')} {verified === 'failed' && <b class="warn">{t('damaged')}</b>}
        </>
    );
}

function actionsOf({ node, vmid }: BackupListProps): RowAction[] {
    // prettier-ignore
    return [
        { name: 'restore', icon: 'restart', label: t('restore'), view: (backup) => <Restore {...{ node, backup, vmid }} /> },
        { name: 'files', icon: 'find', label: files('files'), view: (backup) => <BackupFiles node={node} storage={storageOf(backup)} volume={toText(backup.volid)} /> },
        { name: 'configuration', icon: 'list', label: t('configuration'), view: (backup) => <BackupConfiguration {...{ node, backup }} /> },
    ];
}

export function BackupList(props: BackupListProps) {
    const { node, vmid, storage } = props;
    const addressOf = (row: Row) => ({ node, storage: storageOf(row), volume: toText(row.volid) });
    const guest = { title: t('guest'), cell: (row: Row) => `${toText(row.subtype)} ${toText(row.vmid)}` };
    const removal = (row: Row) => ({
        title: forms('deleteQuestion', { name: toText(row.volid) }),
        lost: [`${formatValue('ctime', row.ctime)}, ${formatValue('size', row.size)}`],
        call: () => request(`DELETE ${CONTENT}/{volume}`, addressOf(row)),
    });
    return (
        <Section
            title={t('backups')}
            api={CONTENT}
            item={`${CONTENT}/{volume}`}
            id="volid"
            params={{ node, ...(storage ? { storage } : { vmid: vmid ?? 0 }) }}
            read={props.read}
            order={(a, b) => Number(b.ctime) - Number(a.ctime)}
            columns={[
                { title: t('time'), cell: (row) => formatValue('ctime', row.ctime) },
                storage ? guest : { title: common('storage'), cell: storageOf },
                'size',
                'format',
                { title: t('state'), cell: describeState },
                'notes',
            ]}
            empty={t(storage ? 'none' : 'noneOfGuest')}
            add={false}
            edit={(row) => ({
                fixed: addressOf(row),
                reread: async () => ({ ...(await call(`GET ${CONTENT}/{volume}`, addressOf(row))) }),
            })}
            remove={(row) => !isOn(row.protected) && removal(row)}
            actions={actionsOf(props)}
            panel={props.panel}
        >
            {props.children}
        </Section>
    );
}

export function StorageBackups({ node, storage }: { node: string; storage: string }) {
    return (
        <BackupList
            {...{ node, storage }}
            read={() => call(`GET ${CONTENT}`, { node, storage, content: 'backup' })}
            panel={query.value.get('action') === 'prune' && <PrunePanel {...{ node, storage }} />}
        >
            <Button onClick={() => openPanel({ action: 'prune' })}>{t('prune')}</Button>
        </BackupList>
    );
}
