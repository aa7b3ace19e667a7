// The form for a new API token, with its first role. It ends on the secret.
import { session } from '../../app/api';
import { may } from '../../app/rights';
import { useCall } from '../../app/use-api';
import { isOn, toText, type Values } from '../../core/schema';
import { Secret } from '../../forms/answer';
import type { Row } from '../../forms/data';
import type { FormSpec } from '../../forms/use-form';
import { t } from '../../texts/access';
import { usePathChoices } from './access-paths';
import { roleChoices } from './access-user-form';

const hasOwnRoles = ({ privsep }: Values) => isOn(privsep || '1');

export function showSecret(answer: unknown) {
    const { value, 'full-tokenid': id } = answer as Row;
    return <Secret text={`${toText(id)}=${toText(value)}`} />;
}

/** Without `owner`, the form asks for the user. */
export function useNewTokenForm(owner?: string): Partial<FormSpec> {
    const paths = usePathChoices().filter(({ value }) => may('PUT /access/acl', { path: value }));
    const roles = useCall('GET /access/roles', {}).data ?? [];
    const users = (useCall('GET /access/users', {}).data ?? []).map(({ userid = '' }) => userid);
    return {
        extra: { role: { type: 'string' }, path: { type: 'string', required: true } },
        initial: owner ? {} : { userid: session.value?.username ?? '' },
        first: ['userid', 'tokenid', 'privsep', 'role', 'path', 'expire', 'comment'],
        absent: (values) =>
            !hasOwnRoles(values) || paths.length === 0 ? ['role', 'path'] : values.role ? [] : ['path'],
        choices: {
            userid: users.filter((userid) => may('POST /access/users/{userid}/token/{tokenid}', { userid })),
            role: [
                { value: '', label: t('noRole') },
                ...roleChoices(roles.map(({ roleid = '' }) => roleid).sort()),
            ],
        },
        suggestions: { path: paths },
        labels: { path: t('roleOn') },
        help: { userid: '' },
        facts: ({ role }) => ({ privs: roles.find(({ roleid }) => roleid === role)?.privs ?? '' }),
        notes: (values, set) => [
            hasOwnRoles(values) &&
                !values.role && {
                    text: t('tokenWithoutRole'),
                    tone: 'info',
                    cure: { label: t('useOwnersRights'), run: () => set('privsep', '0') },
                },
        ],
        followUp: (values) => {
            const params = {
                path: values.path ?? '',
                roles: values.role,
                tokens: `${owner ?? values.userid}!${values.tokenid ?? ''}`,
            };
            return hasOwnRoles(values) && values.role ? { method: 'PUT /access/acl', params } : undefined;
        },
        result: showSecret,
        once: true,
    };
}
