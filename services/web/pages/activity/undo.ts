// Takes actions back with the server's undo.
import { failedFor, request } from '../../app/api';
import { waitForTask } from '../../app/tasks';
import type { Params } from '../../core/request';
import { runChange } from '../../forms/data';
import type { Preview } from '../../gen/api';
import { change } from '../firewall/firewall-guard';
import { t } from '../../texts/common';
import { bindTo } from '../../ui/preview';

export const UNDO = 'POST /cluster/undo';

/** Only the task learns that a step would cut the user off. runChange() reports any other failure, with its log. */
async function sendAndWait(method: string, params: Params): Promise<unknown> {
    const answer = await request(method, params);
    await waitForTask(answer).catch((error) => failedFor(error, 'locks-out') && Promise.reject(error));
    return answer;
}

/** Resolves to the task after its end. An undo may cut the user off, like any other change of the firewall. */
export function requestUndo(params: Params): Promise<unknown> {
    return change(UNDO, params, sendAndWait);
}

function hasSteps({ refusals = [], changes = [] }: Preview): boolean {
    return refusals.length === 0 && changes.some(({ code }) => code !== 'action' && code !== 'stays-gone');
}

/** Resolves to the function that takes these actions or tasks back, if their previews say that it can. */
export async function findUndo(ids: string[], label: string): Promise<(() => void) | undefined> {
    const title = `${t('undo')} · ${label}`;
    const found: Params[] = [];
    for (const id of ids) {
        const preview = await request<Preview>(UNDO, { id, preview: 1 });
        if (!hasSteps(preview)) return undefined;
        found.unshift({ id, ...bindTo(preview.digest, { title, verb: t('undo'), name: t('undo') }) });
    }
    return async () => {
        for (const params of found) await runChange(title, requestUndo(params));
    };
}
