// The form that sets a password.
import { session } from '../../app/api';
import { changeOwnPassword } from '../../app/session';
import type { FormSpec } from '../../forms/use-form';
import { t } from '../../texts/me';

const AGAIN = 'password-again';

/** A typing error in the own password would lock the user out, so the form asks for it twice. */
export function passwordForm(userid: string): Omit<FormSpec, 'title'> {
    const shared = { method: 'PUT /access/password', fixed: { userid } };
    if (userid !== session.value?.username)
        return { ...shared, first: ['password', 'confirmation-password'], hide: ['keep-login'] };
    return {
        ...shared,
        extra: { [AGAIN]: { type: 'string', secret: true, required: true } },
        only: ['confirmation-password', 'password', AGAIN],
        first: ['confirmation-password', 'password', AGAIN],
        labels: {
            'confirmation-password': t('currentPassword'),
            password: t('newPassword'),
            [AGAIN]: t('passwordAgain'),
        },
        notes: (values) => [
            Boolean(values[AGAIN]) &&
                values[AGAIN] !== values.password && { text: t('passwordsDiffer'), at: AGAIN, blocks: true },
        ],
        send: changeOwnPassword,
        done: () => t('passwordChanged'),
    };
}
