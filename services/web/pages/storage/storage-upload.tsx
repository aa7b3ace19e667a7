// The side panel that starts an upload. It asks before the upload replaces a file.
import { useState } from 'preact/hooks';
import { call } from '../../app/api';
import { nameGuests, requestGuest } from '../../app/guest-calls';
import { store } from '../../app/resources';
import { runUpload } from '../../app/uploads';
import { runEach } from '../../core/bulk';
import { cdDrives, mediumOf } from '../../core/console';
import type { Guest } from '../../core/resource';
import { storedName } from '../../core/upload-name';
import { noteChange, type Row } from '../../forms/data';
import { closePanel, Panel } from '../../forms/panel';
import { Button } from '../../ui/button';
import { confirm } from '../../ui/dialog';
import { Failure } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { formatBytes, formatTime } from '../../words/format';
import { t } from '../../texts/upload';

const MAX_CHECKED_VMS = 200;
const CALLS_AT_ONCE = 6;
/** By the number of hexadecimal digits. */
const ALGORITHMS: Record<number, string> = {
    32: 'md5',
    40: 'sha1',
    56: 'sha224',
    64: 'sha256',
    96: 'sha384',
    128: 'sha512',
};
const CHECKSUM_PATTERN = Object.keys(ALGORITHMS)
    .map((digits) => `[0-9a-fA-F]{${digits}}`)
    .join('|');

export type UploadTarget = { node: string; storage: string; content: string };

/** Tells which VMs have an ISO image in a drive. Guests keep no link to a template or an imported image. */
async function describeUsers({ node, storage }: UploadTarget, volume: string): Promise<string> {
    const isShared = store.peek(`storage/${node}/${storage}`)?.shared;
    const vms = store.peekAll('qemu').filter((vm) => isShared || vm.node === node) as Guest[];
    const users: Guest[] = [];
    const failures = await runEach(vms.slice(0, MAX_CHECKED_VMS), CALLS_AT_ONCE, async (vm) => {
        const config = await requestGuest<Row>(vm, 'GET', '/config');
        if (cdDrives(config).some((name) => mediumOf(String(config[name])) === volume)) users.push(vm);
    });
    const unchecked = failures.length + Math.max(0, vms.length - MAX_CHECKED_VMS);
    const names = users
        .sort((a, b) => a.vmid - b.vmid)
        .map((vm) => nameGuests([vm]))
        .join(', ');
    const found = users.length ? t('usedBy', { names }) : t('unused');
    return unchecked ? `${found} ${t('unchecked', { count: unchecked })}` : found;
}

async function mayWrite(target: UploadTarget, filename: string, file: File): Promise<boolean> {
    const volumes = await call('GET /nodes/{node}/storage/{storage}/content', target);
    const old = volumes.find(({ volid }) => volid?.endsWith(`/${filename}`));
    if (!old) return true;
    const users = target.content === 'iso' ? await describeUsers(target, old.volid!) : '';
    return confirm({
        title: t('replaceQuestion', { name: filename }),
        verb: t('replace'),
        text: `${t('newFile', { size: formatBytes(file.size) })} ${users}`,
        lost: [t('oldFile', { size: formatBytes(old.size ?? 0), time: formatTime(old.ctime ?? 0) })],
    });
}

async function startUpload(target: UploadTarget, form: FormData): Promise<void> {
    const file = form.get('file') as File;
    const filename = storedName(String(form.get('filename')));
    const checksum = String(form.get('checksum')) || undefined;
    if (!(await mayWrite(target, filename, file))) return;
    const params = { ...target, checksum, 'checksum-algorithm': checksum && ALGORITHMS[checksum.length] };
    void runUpload({ file, filename, params }, noteChange);
    closePanel();
}

export function UploadPanel({ target }: { target: UploadTarget }) {
    const [name, setName] = useState('');
    const [busy, setBusy] = useState(false);
    const [error, setError] = useState<unknown>();
    const submit = async (event: Event) => {
        event.preventDefault();
        setBusy(true);
        setError(undefined);
        await startUpload(target, new FormData(event.currentTarget as HTMLFormElement)).catch(setError);
        setBusy(false);
    };
    return (
        <Panel title={t('upload')} onClose={closePanel}>
            <form class="stack" onSubmit={submit}>
                {error !== undefined && <Failure error={error} />}
                <label class="field">
                    {t('file')}
                    <input
                        type="file"
                        name="file"
                        required
                        onChange={(event) => setName(storedName(event.currentTarget.files?.[0]?.name ?? ''))}
                    />
                </label>
                <label class="field">
                    {t('name')}
                    <input
                        name="filename"
                        required
                        autocomplete="off"
                        value={name}
                        onInput={(event) => setName(event.currentTarget.value)}
                    />
                </label>
                <label class="field">
                    {t('checksum')}
                    <input name="checksum" autocomplete="off" pattern={CHECKSUM_PATTERN} />
                    <small>{t('checksumHelp')}</small>
                </label>
                <p class="muted">{t('continues')}</p>
                <div class="buttons">
                    <Button onClick={closePanel}>{common('cancel')}</Button>
                    <Button kind="main" submit busy={busy}>
                        {t('upload')}
                    </Button>
                </div>
            </form>
        </Panel>
    );
}
