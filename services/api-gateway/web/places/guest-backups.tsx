// The backups of a guest, from all storages of its node.
import { useState } from 'preact/hooks';
import { call, describeError } from '../app/api';
import { lacks } from '../app/rights';
import { storageNames } from '../forms/choices';
import { openPanel } from '../forms/panel';
import { Button } from '../ui/button';
import { t as jobs } from '../words/backup-jobs';
import { t } from '../words/backups';
import { BackupList, CONTENT } from './backup-list';
import type { GuestProps } from './guest-tabs';

export default function GuestBackups({ guest }: GuestProps) {
    const { node, vmid } = guest;
    const [problems, setProblems] = useState<string[]>([]);
    const read = async () => {
        const failures: string[] = [];
        const readStorage = (storage: string) =>
            call(`GET ${CONTENT}`, { node, storage, vmid, content: 'backup' }).catch((error: unknown) => {
                failures.push(t('unreadable', { storage, reason: describeError(error) }));
                return [];
            });
        const rows = await Promise.all(storageNames(node, 'backup').map(readStorage));
        setProblems(failures);
        return rows.flat();
    };
    return (
        <BackupList {...{ node, vmid, read }}>
            {problems.length > 0 && <span class="warn">{problems.join(' ')}</span>}
            <Button
                kind="main"
                refusal={lacks(`/vms/${vmid}`, 'VM.Backup')}
                onClick={() => openPanel({ action: 'backup' })}
            >
                {jobs('backUpNow')}
            </Button>
        </BackupList>
    );
}
