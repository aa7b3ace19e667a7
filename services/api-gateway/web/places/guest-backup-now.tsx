// The side panel that backs up one guest. openPanel({ action: 'backup' }) opens it on the guest's page.
import { storageNames } from '../forms/choices';
import { FormPanel } from '../forms/form';
import { closePanel } from '../forms/panel';
import { t } from '../words/backup-jobs';
import type { GuestProps } from './guest-tabs';

export default function GuestBackupNow({ guest: { node, vmid } }: GuestProps) {
    const storages = storageNames(node, 'backup');
    return (
        <FormPanel
            title={t('backUpNow')}
            verb={t('backUp')}
            method="POST /nodes/{node}/vzdump"
            fixed={{ node, vmid }}
            initial={{
                storage: storages[0] ?? '',
                compress: 'zstd',
                remove: '0',
                'notes-template': '{{guestname}}',
            }}
            choices={{ storage: storages }}
            first={['storage', 'mode', 'compress', 'notes-template', 'protected', 'remove']}
            hide={['all', 'exclude', 'pool', 'stdout', 'dumpdir', 'job-id', 'quiet']}
            labels={{ remove: t('prune') }}
            onClose={closePanel}
        >
            {storages.length === 0 && <p class="warn">{t('noStorage')}</p>}
        </FormPanel>
    );
}
