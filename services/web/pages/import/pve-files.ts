// Sends an archive of /etc/pve to the node in parts, and fetches an export in the same way.
import { beginActivity } from '../../app/activities';
import { call } from '../../app/api';
import { runTask } from '../../app/tasks';
import { bytesFromBase64, bytesToBase64 } from '../../core/base64';
import { confirm } from '../../ui/dialog';
import { notifyError } from '../../ui/notices';
import { saveFile } from '../../ui/save';
import { formatBytes } from '../../words/format';
import { t } from '../../texts/pve-import';

const PART_BYTES = 120 * 1024;

/** Shows the progress in the foot. `step` returns its end and the whole size. Returns false if the user cancels. */
async function transfer(
    label: string,
    step: (offset: number) => Promise<[number, number]>,
): Promise<boolean> {
    const stop = new AbortController();
    const foot = beginActivity(label, () => stop.abort());
    try {
        for (let offset = 0, size = 1; offset < size && !stop.signal.aborted;) {
            [offset, size] = await step(offset);
            foot.report(offset / size, `${formatBytes(offset)} / ${formatBytes(size)}`);
        }
        return !stop.signal.aborted;
    } finally {
        foot.end();
    }
}

/** Returns the id of the upload, or undefined if the user cancels. */
export async function uploadSource(file: File): Promise<string | undefined> {
    if (file.size === 0) throw new Error(t('emptyFile', { name: file.name }));
    let upload: string | undefined;
    const isWhole = await transfer(t('upload', { name: file.name }), async (offset) => {
        const bytes = new Uint8Array(await file.slice(offset, offset + PART_BYTES).arrayBuffer());
        const params = { data: bytesToBase64(bytes), upload, offset };
        upload = (await call('POST /cluster/import/pve/upload', params)).upload;
        return [offset + bytes.length, file.size];
    });
    return isWhole ? upload : undefined;
}

async function saveExport(): Promise<void> {
    const parts: BlobPart[] = [];
    let firstSize: number | undefined;
    const isWhole = await transfer(t('export'), async (offset) => {
        const { data, size = 0 } = await call('GET /cluster/export/pve', { offset });
        firstSize ??= size;
        if (!data || size !== firstSize) throw new Error(t('exportReplaced'));
        const bytes = bytesFromBase64(data);
        parts.push(bytes);
        return [offset + bytes.length, size];
    });
    if (!isWhole) return;
    saveFile(
        new Blob(parts, { type: 'application/gzip' }),
        `pve-${new Date().toLocaleDateString('sv')}.tar.gz`,
    );
}

export async function exportTree(): Promise<void> {
    const verb = t('export');
    if (!(await confirm({ title: t('exportQuestion'), text: t('exportText'), verb, harmless: true }))) return;
    if (!(await runTask(verb, call('POST /cluster/export/pve', {})))) return;
    await saveExport().catch((error) => notifyError(error, verb));
}
