// Sends changes of the firewall. If one would cut the user off, shows the server's reason and offers to allow their address, or to force it.
import { ApiError, failedFor, request } from '../../app/api';
import type { Params } from '../../core/request';
import type { Values } from '../../core/schema';
import { lockOutCause } from '../../core/wording';
import type { FormSpec } from '../../forms/use-form';
import { ask } from '../../ui/dialog';
import { t } from '../../texts/firewall';

const NEVER_TYPED = ['force', 'allow-client', 'client-address', 'server-address'];

/** Returns the parameter to add. A new rule is no remedy if an earlier one has refused the user in spite of it. */
async function askForRemedy(reason: string, params: Params): Promise<'allow-client' | 'force' | undefined> {
    const question = { title: t('lockOutQuestion'), text: t('lockOut', { reason }) };
    if (params['allow-client']) return (await ask({ ...question, verb: t('force') })) ? 'force' : undefined;
    const verb = t(params.enable && !params.action ? 'allowAndTurnOn' : 'allowAndChange');
    const answer = await ask({ ...question, verb, otherVerb: t('force'), harmless: true });
    if (!answer) return undefined;
    return answer.has('other') ? 'force' : 'allow-client';
}

/** `send` replaces the plain request, for a method that reports the lock-out in its task. */
export async function change(
    method: string,
    params: Params,
    send: (method: string, params: Params) => Promise<unknown> = request,
): Promise<unknown> {
    try {
        return await send(method, params);
    } catch (error) {
        if (!failedFor(error, 'locks-out')) throw error;
        const reason = lockOutCause(error.message);
        const remedy = await askForRemedy(reason, params);
        if (!remedy)
            throw new ApiError(error instanceof ApiError ? error.status : 400, t('notChanged', { reason }));
        return change(method, { ...params, 'allow-client': undefined, [remedy]: 1 }, send);
    }
}

/** The part of a form that sends it with change(). The method gets `always` unless the form changes those values. */
export function guarded(method: string, hide: string[] = [], always: Values = {}) {
    const send: FormSpec['send'] = (params) => change(method, { ...always, ...params });
    return { method, hide: [...NEVER_TYPED, ...hide], send };
}
