// Uploads files to storages. The foot shows each upload, wherever the user goes.
import { encodeRequest } from '../core/request';
import { notify } from '../ui/notices';
import { t as common } from '../texts/common';
import { formatBytes } from '../words/format';
import { t } from '../texts/upload';
import { beginActivity } from './activities';
import { learnCodes } from './messages';
import { ApiError, describeError, session, type Answer } from './api';
import { currentSite } from './site';
import { runTask } from './tasks';

export interface Upload {
    file: File;
    filename: string;
    /** node, storage, content, and the optional parameters. */
    params: Record<string, string | undefined>;
}

/** Uses XMLHttpRequest, because fetch() reports no progress of a request's body. Resolves to the task. */
function send(request: XMLHttpRequest, { file, filename, params }: Upload): Promise<unknown> {
    const { url, body = [] } = encodeRequest(
        'POST /nodes/{node}/storage/{storage}/upload',
        params,
        currentSite,
    );
    const form = new FormData();
    for (const [name, value] of body) form.append(name, value);
    form.append('filename', file, filename); // the file must be the last part
    return new Promise((resolve, reject) => {
        request.onloadend = () => {
            const answer: Partial<Answer<unknown>> = request.response ?? {};
            if (request.status === 200) return resolve(answer.data);
            const fallback = request.status === 0 ? common('noAnswer') : `HTTP ${request.status}`;
            void learnCodes(answer.codes).then(() =>
                reject(new ApiError(request.status, answer.message ?? fallback, answer.errors)),
            );
        };
        request.open('POST', url);
        request.responseType = 'json';
        request.setRequestHeader('CSRFPreventionToken', session.peek()?.csrf ?? '');
        request.setRequestHeader('Atoll-Codes', '1');
        request.send(form);
    });
}

/** Reports the end in a notice. Calls onStored when the storage has the file. Never throws. */
export async function runUpload(upload: Upload, onStored: () => void): Promise<void> {
    const label = `${t('upload')} · ${upload.filename}`;
    const request = new XMLHttpRequest();
    const retry = () => void runUpload(upload, onStored);
    const activity = beginActivity(label, () => request.abort());
    let cancelled = false;
    request.onabort = () => (cancelled = true);
    request.upload.onprogress = ({ loaded, total }) =>
        activity.report(loaded / total, t('sent', { sent: formatBytes(loaded), total: formatBytes(total) }));
    try {
        const task = await send(request, upload).finally(activity.end);
        if (await runTask(label, Promise.resolve(task))) onStored();
    } catch (error) {
        if (cancelled) notify(t('cancelled', { label }), { retry });
        else notify(`${label}: ${describeError(error)}`, { failed: true, retry });
    }
}
