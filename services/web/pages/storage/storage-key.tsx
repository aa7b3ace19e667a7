// The encryption keys of a storage, to save outside the cluster.
import { call } from '../../app/api';
import { useLoad } from '../../app/use-api';
import { Facts, Loaded } from '../../ui/parts';
import { t } from '../../texts/backups';

function KeyFile({
    storage,
    fingerprint = '',
    text = '',
}: {
    storage: string;
    fingerprint?: string;
    text?: string;
}) {
    const name = `${storage}-${fingerprint.replaceAll(':', '').slice(0, 16)}.key`;
    return (
        <>
            <Facts facts={[[t('keyFingerprint'), <pre>{fingerprint}</pre>]]} />
            <a href={`data:application/json,${encodeURIComponent(text)}`} download={name}>
                {t('keySave')}
            </a>
        </>
    );
}

export function StorageKeys({ storage }: { storage: string }) {
    const keys = useLoad(storage, () => call('GET /storage/{storage}/keys', { storage }));
    return (
        <Loaded from={keys}>
            {(rows) => (
                <>
                    {!rows.some(({ current }) => current) && <p>{t('keyNone')}</p>}
                    {rows.length > 0 && <p class="warn">{t('keyWarning')}</p>}
                    {rows.map((row) => (
                        <div key={row.fingerprint}>
                            {!row.current && <h3>{t('keyOld')}</h3>}
                            <KeyFile storage={storage} fingerprint={row.fingerprint} text={row.key} />
                        </div>
                    ))}
                </>
            )}
        </Loaded>
    );
}
