// The access control list: all of it, or the entries of one path.
import { call, session } from '../../app/api';
import { useCall } from '../../app/use-api';
import type { Params } from '../../core/request';
import { splitList, toText } from '../../core/schema';
import type { Choice } from '../../forms/choices';
import type { Row } from '../../forms/data';
import { labelOf, wordFor } from '../../forms/schema';
import { Section } from '../../forms/section';
import type { FormSpec } from '../../forms/use-form';
import type { Method } from '../../gen/api';
import { t as access } from '../../texts/access';
import { t } from '../../texts/sections';
import { usePathChoices } from './access-paths';

const SUBJECTS: Record<string, string> = { user: 'users', group: 'groups', token: 'tokens' };

function removal(row: Row) {
    const [path, roles, name] = [row.path, row.roleid, row.ugid].map(toText);
    return {
        title: t('removePermission', { name, role: roles, path }),
        ...(row.type === 'user' && name === session.value?.username ? { text: access('revokeSelf') } : {}),
        verb: t('remove'),
        lost: [],
        calls: ['PUT /access/acl', { path }] as [Method, Params],
        call: () => call('PUT /access/acl', { path, roles, [SUBJECTS[toText(row.type)]]: name, delete: 1 }),
    };
}

function who(row: Row) {
    return (
        <>
            {toText(row.ugid)}
            <small class="muted instead-of-columns">{toText(row.roleid)}</small>
        </>
    );
}

function grantForm(paths: Choice[], privsOf: (roles: string) => string): Partial<FormSpec> {
    const kinds = Object.entries(SUBJECTS);
    return {
        method: 'PUT /access/acl',
        facts: ({ roles = '' }) => ({ privs: privsOf(roles) }),
        extra: { subject: { type: 'string', required: true } },
        initial: { subject: 'user' },
        choices: { subject: kinds.map(([value]) => ({ value, label: wordFor('type', value) })) },
        suggestions: { path: paths },
        absent: ({ subject }) => kinds.filter(([kind]) => kind !== subject).map(([, name]) => name),
        labels: { path: access('on'), subject: access('for') },
        help: { path: '' },
    };
}

export function Permissions({ path }: { path?: string }) {
    const paths = usePathChoices();
    const roles = useCall('GET /access/roles', {}).data ?? [];
    const privsOf = (names: string) =>
        roles
            .flatMap(({ roleid = '', privs = '' }) => (splitList(names).includes(roleid) ? privs : []))
            .join(',');
    const role = { title: labelOf('roleid'), cell: (row: Row) => toText(row.roleid), minor: true };
    const read = async () =>
        (await call('GET /access/acl', {}))
            .filter((entry) => !path || entry.path === path)
            .map((entry) => ({ ...entry, id: `${entry.path} ${entry.ugid} ${entry.roleid}` }));
    return (
        <Section
            thing="permission"
            title={t('permissions')}
            api="/access/acl"
            id="id"
            params={path ? { path } : undefined}
            read={read}
            columns={[
                { title: access('who'), cell: who },
                ...(path ? [] : ['path']),
                role,
                'type',
                'propagate',
            ]}
            first={['path', 'subject', 'users', 'groups', 'tokens', 'roles', 'propagate']}
            empty={t(path ? 'noPermissionsHere' : 'noPermissions')}
            facts={({ roleid }) => ({ privs: privsOf(toText(roleid)) })}
            add={grantForm(paths, privsOf)}
            remove={removal}
        />
    );
}
