// The first step of an import from Proxmox VE: a file, or a running cluster.
import { useState } from 'preact/hooks';
import { ApiError, describeError } from '../../app/api';
import { useCall } from '../../app/use-api';
import { findFingerprint } from '../../core/machine-import';
import type { Values } from '../../core/schema';
import { storageNames } from '../../forms/choices';
import { Form } from '../../forms/form';
import { Radios } from '../../forms/radios';
import { schemaOf } from '../../forms/schema';
import { Button, CopyButton } from '../../ui/button';
import { Card, Failure } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { clusterInputs, t } from '../../texts/pve-import';
import { uploadSource } from './pve-files';
import { IMPORT, makePlan, plan } from './pve-run';

const ARCHIVE_COMMAND = 'tar -C /etc/pve -czf pve.tar.gz .';
const FIRST = ['source', 'token', 'fingerprint', 'guests', 'storage', 'store'];

type Props = { onClose: () => void };

function FileForm({ onClose }: Props) {
    const [file, setFile] = useState<File>();
    const [checksStarts, setChecksStarts] = useState(true);
    const [shares, setShares] = useState(false);
    const [busy, setBusy] = useState(false);
    const [error, setError] = useState<unknown>();
    const submit = async (event: Event) => {
        event.preventDefault();
        if (!file) return;
        setBusy(true);
        setError(undefined);
        try {
            const source = await uploadSource(file);
            const options: Values = checksStarts ? {} : { 'check-starts': '0' };
            if (shares) options.share = '1';
            if (source) await makePlan({ name: file.name, params: { source, ...options } });
        } catch (failure) {
            setError(failure);
        }
        setBusy(false);
    };
    return (
        <form class="stack" onSubmit={submit}>
            <p>{t('makeArchive')}</p>
            <div class="row pve-command">
                <pre>{ARCHIVE_COMMAND}</pre>
                <CopyButton text={ARCHIVE_COMMAND} />
            </div>
            <label class="field">
                {t('file')}
                <input
                    type="file"
                    name="file"
                    onChange={(event) => setFile(event.currentTarget.files?.[0])}
                />
            </label>
            <label class="check">
                <input
                    type="checkbox"
                    name="check-starts"
                    checked={checksStarts}
                    onChange={(event) => setChecksStarts(event.currentTarget.checked)}
                />
                {t('checkStarts')}
            </label>
            <label class="check">
                <input
                    type="checkbox"
                    name="share"
                    checked={shares}
                    onChange={(event) => setShares(event.currentTarget.checked)}
                />
                {t('share')}
            </label>
            {error !== undefined && <Failure error={error} />}
            <div class="buttons">
                <Button onClick={onClose}>{common('cancel')}</Button>
                <Button kind="main" submit busy={busy} refusal={file ? undefined : t('chooseFile')}>
                    {t('showPlan')}
                </Button>
            </div>
        </form>
    );
}

function ClusterForm({ onClose }: Props) {
    const [seen, setSeen] = useState<{ host: string; fingerprint: string }>();
    const stores = useCall('GET /nodes/{node}/backup-stores', { node: 'localhost' }).data ?? [];
    const former = plan.value?.source.params;
    const send = async (params: Values) => {
        // Without a token, the node would take the host for the id of an upload.
        if (!params.token) throw new ApiError(400, '', { token: t('needsToken') });
        try {
            await makePlan({ name: params.source, params });
        } catch (error) {
            const fingerprint = !params.fingerprint && findFingerprint(describeError(error).toUpperCase());
            if (!fingerprint) throw error;
            setSeen({ host: params.source, fingerprint });
        }
    };
    return (
        <Form
            {...clusterInputs()}
            title={t('plan')}
            verb={t('showPlan')}
            method={IMPORT}
            fixed={{ 'dry-run': 1 }}
            initial={former?.token ? former : {}}
            extra={{ token: { ...schemaOf(IMPORT).fields.token, required: true } }}
            first={FIRST}
            only={[
                ...FIRST,
                'store-address',
                'live-restore',
                'timeout',
                'force-stop',
                'lock-timeout',
                'allow-unlocked',
                'check-starts',
                'share',
            ]}
            choices={{
                storage: [...new Set(['images', 'rootdir'].flatMap((type) => storageNames(undefined, type)))],
                store: stores.filter(({ backend }) => !backend).map(({ store = '' }) => store),
            }}
            suggestions={{ guests: [] }} // not the guests of this cluster
            effective={{
                guests: t('all'),
                storage: t('sameName'),
                store: t('firstStore'),
                'store-address': t('automatic'),
            }}
            notes={(values, set) => [
                seen &&
                    seen.host === values.source &&
                    !values.fingerprint && {
                        text: t('untrusted', seen),
                        cure: { label: t('trust'), run: () => set('fingerprint', seen.fingerprint) },
                    },
            ]}
            send={send}
            result={() => null} // the plan replaces the form
            onClose={onClose}
        />
    );
}

export function SourceCard({ onClose }: Props) {
    const [kind, setKind] = useState<string>(plan.value?.source.params.token ? 'fromCluster' : 'fromFile');
    const options = (['fromFile', 'fromCluster'] as const).map((value) => ({
        value,
        label: t(value),
        detail: t(`${value}Detail`),
    }));
    return (
        <div class="pve-source">
            <Card title={t('source')} action={<span class="muted">{t('harmless')}</span>}>
                <div class="stack">
                    <Radios
                        name="kind"
                        label={t('source')}
                        field={{ type: 'string' }}
                        value={kind}
                        options={options}
                        onChange={setKind}
                    />
                    {kind === 'fromFile' ? <FileForm onClose={onClose} /> : <ClusterForm onClose={onClose} />}
                </div>
            </Card>
        </div>
    );
}
