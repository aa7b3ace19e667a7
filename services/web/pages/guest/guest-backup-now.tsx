// The side panel that backs up one guest. openPanel({ action: 'backup' }) opens it on the guest's page.
import { resourcesOf } from '../../app/resources';
import { storageType } from '../../core/storage-types';
import { storageChoices, storageNames } from '../../forms/choices';
import { FormPanel } from '../../forms/form';
import { closePanel } from '../../forms/panel';
import { t } from '../../texts/backup-jobs';
import { noBackupStorage } from '../backup/backup-job-form';
import type { GuestProps } from './guest-tabs';

const OF_ARCHIVES = ['compress', 'zstd', 'pigz'];
const OF_CONTAINERS = ['exclude-path', 'stdexcludes', 'pbs-change-detection-mode', 'tmpdir'];

export default function GuestBackupNow({ guest: { node, vmid, type, status, name } }: GuestProps) {
    const storages = storageNames(node, 'backup');
    const isServer = (storage: string) =>
        resourcesOf('storage').some(
            (one) => one.name === storage && storageType(one.plugintype).kind === 'backup_server',
        );
    return (
        <FormPanel
            title={t('backUpNow')}
            verb={t('backUp')}
            method="POST /nodes/{node}/vzdump"
            fixed={{ node, vmid }}
            initial={{ storage: storages[0] ?? '', compress: 'zstd', remove: '0', 'notes-template': name }}
            choices={{ storage: storageChoices(node, 'backup') }}
            first={['storage', 'mode', 'notes-template', 'protected']}
            hide={['all', 'exclude', 'pool', 'stdout', 'dumpdir', 'job-id', 'quiet', 'stop']}
            absent={({ storage }) => [
                ...(isServer(storage) ? OF_ARCHIVES : []),
                ...(type === 'qemu' ? OF_CONTAINERS : ['fleecing']),
                ...(status === 'stopped' ? ['mode'] : []),
            ]}
            help={{ storage: '', mode: '', 'notes-template': '' }}
            effective={{ 'prune-backups': t('retentionOfStorage') }}
            notes={() => [noBackupStorage(storages)]}
            onClose={closePanel}
        />
    );
}
