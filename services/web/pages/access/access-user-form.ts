// The form for a new user: a name, a realm, and if wanted a first role.
import { call } from '../../app/api';
import { useLoad } from '../../app/use-api';
import type { Option } from '../../core/choice';
import type { Values } from '../../core/schema';
import { wordFor } from '../../forms/schema';
import type { FormSpec } from '../../forms/use-form';
import { t } from '../../texts/access';
import { usePathChoices } from './access-paths';

const OWN_REALM = 'pve';
const USUAL_ROLES = ['PVEVMUser', 'PVEVMAdmin', 'PVEAuditor', 'PVEAdmin', 'Administrator'];

async function readOffers() {
    const [realms, roles, groups] = await Promise.all([
        call('GET /access/domains', {}),
        call('GET /access/roles', {}),
        call('GET /access/groups', {}),
    ]);
    return { realms, hasGroups: groups.length > 0, roles: roles.map(({ roleid = '' }) => roleid).sort() };
}

export function roleChoices(roles: string[]): Option[] {
    const ordered = new Set([...USUAL_ROLES.filter((role) => roles.includes(role)), ...roles]);
    return [...ordered].map((value) => ({
        value,
        label: value,
        detail: t.has(`role ${value}`) ? t.known(`role ${value}`) : undefined,
    }));
}

export function useNewUserForm(): Partial<FormSpec> {
    const paths = usePathChoices();
    const { realms = [], roles = [], hasGroups } = useLoad('offers', readOffers).data ?? {};
    // A name may be an email address, so only a known realm after its last "@" counts as one.
    const typedRealm = ({ userid = '' }: Values) =>
        [OWN_REALM, ...realms.map(({ realm }) => realm)].find((realm) => userid.endsWith(`@${realm}`));
    const realmOf = (values: Values) => typedRealm(values) ?? values.realm;
    const idOf = (values: Values) =>
        !values.userid || typedRealm(values) ? (values.userid ?? '') : `${values.userid}@${values.realm}`;
    return {
        extra: {
            realm: { type: 'string', required: true },
            role: { type: 'string' },
            path: { type: 'string', required: true },
        },
        initial: { realm: OWN_REALM },
        first: ['userid', 'realm', 'password', 'email', 'groups', 'role', 'path', 'comment'],
        hide: ['keys'],
        absent: (values) => [
            ...(typedRealm(values) ? ['realm'] : []),
            ...(realmOf(values) === OWN_REALM ? [] : ['password']),
            ...(values.role ? [] : ['path']),
            ...(hasGroups ? [] : ['groups']),
        ],
        choices: {
            realm: realms.map(({ realm = '', type = '' }) => ({
                value: realm,
                label: `${wordFor('type', type)} (${realm})`,
            })),
            role: [{ value: '', label: t('noRole') }, ...roleChoices(roles)],
        },
        suggestions: { path: paths },
        labels: { userid: t('userName'), path: t('roleOn') },
        help: { userid: '', realm: t('realmHelp'), email: '' },
        notes: (values) => [
            realmOf(values) === 'pam' && { text: t('linuxAccount'), tone: 'info' },
            !values.role && !values.groups && { text: t('seesNothing'), tone: 'info' },
            Boolean(values.role) &&
                !values.path?.startsWith('/') && { text: t('choosePath'), tone: 'info', blocks: true },
        ],
        toRequest: (values) => ({ ...values, userid: idOf(values) }),
        followUp: (values) =>
            values.role
                ? {
                      method: 'PUT /access/acl',
                      params: { path: values.path ?? '', roles: values.role, users: idOf(values) },
                  }
                : undefined,
    };
}
