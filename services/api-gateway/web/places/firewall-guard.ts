// Sends changes of the firewall. If one would cut the user off, shows the server's reason and offers to force it.
import { ApiError, failedFor, request } from '../app/api';
import type { Params } from '../core/request';
import type { Values } from '../core/schema';
import { lockOutCause } from '../core/wording';
import type { FormSpec } from '../forms/use-form';
import { confirm } from '../ui/dialog';
import { t } from '../texts/firewall';

const NEVER_TYPED = ['force', 'client-address', 'server-address'];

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
        const question = { title: t('lockOutQuestion'), text: t('lockOut', { reason }), verb: t('force') };
        if (!(await confirm(question)))
            throw new ApiError(error instanceof ApiError ? error.status : 400, t('notChanged', { reason }));
        return send(method, { ...params, force: 1 });
    }
}

/** The part of a form that sends it with change(). The method gets `always` unless the form changes those values. */
export function guarded(method: string, hide: string[] = [], always: Values = {}) {
    const send: FormSpec['send'] = (params) => change(method, { ...always, ...params });
    return { method, hide: [...NEVER_TYPED, ...hide], send };
}
