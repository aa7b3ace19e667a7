// Says in words whether a backup is protected, encrypted, verified or damaged.
import { isOn } from '../../core/schema';
import type { Row } from '../../forms/data';
import { t } from '../../texts/backups';

export function BackupState({ row }: { row: Row }) {
    const verified = (row.verification as Row | undefined)?.state;
    const marks = [
        isOn(row.former) && t('former'),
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
