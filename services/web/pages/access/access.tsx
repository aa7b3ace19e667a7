// Users, groups, roles, tokens, realms and permissions.
import { call, session } from '../../app/api';
import { go } from '../../app/router';
import { useLoad } from '../../app/use-api';
import { isOn, splitList, toText } from '../../core/schema';
import type { Row } from '../../forms/data';
import { Form } from '../../forms/form';
import { labelOf } from '../../forms/schema';
import { Section, type RowAction } from '../../forms/section';
import { Subtabs } from '../../forms/subtabs';
import { Card, Facts } from '../../ui/parts';
import { t as accessWords } from '../../texts/access';
import { t as factorWords } from '../../texts/factors';
import { t } from '../../texts/sections';
import { passwordForm } from './access-password-form';
import { usePathChoices } from './access-paths';
import { Permissions } from './access-permissions';
import { AccessTabs } from './access-tabs';
import { showSecret, useNewTokenForm } from './access-token-form';
import { useNewUserForm } from './access-user-form';
import { recoveryForm, useConfirmation } from './factor-forms';
import Factors from './factors';
import type { PlaceProps } from '../places';
import { SyncJobs } from './realm-sync';
import { Realms } from './realms';
import { TenantButton } from './tenant-form';

const TOKEN = '/access/users/{userid}/token/{tokenid}';

function Users() {
    const password: RowAction = {
        name: 'password',
        icon: 'lock',
        label: t('setPassword'),
        applies: (row) => row['realm-type'] === 'pve' || row['realm-type'] === 'pam',
        form: (row) => passwordForm(toText(row.userid)),
    };
    const confirmation = useConfirmation();
    const recovery: RowAction = {
        name: 'recovery',
        icon: 'lock',
        label: factorWords('recovery'),
        note: factorWords('recoveryHint'),
        form: (row) => recoveryForm({ userid: toText(row.userid), confirmation }),
    };
    const isSelf = (row: Row) => row.userid === session.value?.username;
    const newUser = useNewUserForm();
    const fullName = (row: Row) => `${toText(row.firstname)} ${toText(row.lastname)}`;
    return (
        <Section
            thing="user"
            title={t('users')}
            api="/access/users"
            id="userid"
            read={() => call('GET /access/users', { full: 1 })}
            columns={[
                'userid',
                { title: labelOf('name'), cell: fullName },
                'enable',
                'groups',
                'expire',
                'comment',
            ]}
            add={newUser}
            edit={(row) => ({
                notes: () => [isSelf(row) && { text: accessWords('editSelf'), tone: 'info', leads: true }],
                hide: ['keys'],
                first: ['firstname', 'lastname', 'email', 'groups', 'comment', 'enable', 'tfa-required'],
            })}
            actions={[password, recovery]}
            remove={(row) => ({
                previewed: true,
                ...(isSelf(row) ? { title: accessWords('deleteSelf', { name: toText(row.userid) }) } : {}),
            })}
        >
            <TenantButton />
        </Section>
    );
}

function Groups() {
    return (
        <Section
            thing="group"
            title={t('groups')}
            api="/access/groups"
            id="groupid"
            columns={['groupid', 'users', 'comment']}
            empty={t('noGroups')}
            remove={() => ({ lost: [t('lostPermissions')], kept: [t('keptMembers')] })}
        />
    );
}

function Roles() {
    const privileges = (row: Row) => <small>{splitList(toText(row.privs)).join(', ')}</small>;
    return (
        <Section
            thing="role"
            title={t('roles')}
            api="/access/roles"
            id="roleid"
            columns={['roleid', 'special', { title: labelOf('privs'), cell: privileges, minor: true }]}
            edit={(row) => !isOn(row.special) && {}}
            remove={(row) => !isOn(row.special) && { lost: [t('lostPermissions')] }}
        />
    );
}

async function readTokens(): Promise<Row[]> {
    const users = await call('GET /access/users', { full: 1 });
    return users.flatMap(({ userid, tokens = [] }) =>
        tokens.map((token) => ({ ...token, userid, id: `${userid}!${token.tokenid}` })),
    );
}

function Tokens() {
    const address = (row: Row) => ({ userid: toText(row.userid), tokenid: toText(row.tokenid) });
    const newToken = useNewTokenForm();
    const regenerate: RowAction = {
        name: 'regenerate',
        icon: 'restart',
        label: t('newSecret'),
        note: t('newSecretLoss'),
        form: (row) => ({
            method: `PUT ${TOKEN}`,
            fixed: { ...address(row), regenerate: 1 },
            only: [],
            result: showSecret,
            once: true,
        }),
    };
    return (
        <Section
            thing="token"
            title={t('tokens')}
            api="/access/users/{userid}/token"
            item={TOKEN}
            id="id"
            read={readTokens}
            facts={({ userid }) => ({ userid })}
            columns={[
                { title: labelOf('tokenid'), cell: (row) => toText(row.id) },
                'privsep',
                'expire',
                'comment',
            ]}
            first={['userid', 'tokenid', 'privsep', 'expire', 'comment']}
            empty={t('noTokens')}
            add={newToken}
            edit={(row) => ({
                fixed: address(row),
                hide: ['regenerate'],
                reread: () => call(`GET ${TOKEN}`, address(row)),
            })}
            remove={(row) => ({ lost: [t('lostToken')], call: () => call(`DELETE ${TOKEN}`, address(row)) })}
            actions={[regenerate]}
        />
    );
}

function showPrivileges(answer: unknown) {
    const paths = Object.entries(answer as Record<string, Row>).filter(
        ([, held]) => Object.keys(held).length > 0,
    );
    if (paths.length === 0) return <p>{t('noPrivileges')}</p>;
    return <Facts facts={paths.sort().map(([path, held]) => [path, Object.keys(held).sort().join(', ')])} />;
}

function Check() {
    const paths = usePathChoices();
    const users = useLoad('users', () => call('GET /access/users', {})).data ?? [];
    return (
        <div class="page">
            <Card title={t('checkTitle')}>
                <Form
                    title={t('check')}
                    verb={t('check')}
                    method="GET /access/permissions"
                    first={['userid', 'path']}
                    suggestions={{ path: paths, userid: users.map(({ userid = '' }) => userid) }}
                    initial={{ userid: session.value?.username ?? '' }}
                    result={showPrivileges}
                    onClose={() => go('/access')}
                />
            </Card>
        </div>
    );
}

export default function Access({ params }: PlaceProps) {
    const tabs = [
        { name: 'users', title: t('users'), view: Users },
        { name: 'groups', title: t('groups'), view: Groups },
        { name: 'roles', title: t('roles'), view: Roles },
        { name: 'tokens', title: t('tokens'), view: Tokens },
        { name: 'permissions', title: t('permissions'), view: Permissions },
        { name: 'factors', title: t('factors'), view: Factors },
        { name: 'realms', title: t('realms'), view: Realms },
        { name: 'sync', title: t('sync'), view: SyncJobs },
        { name: 'check', title: t('check'), view: Check },
    ];
    return <Subtabs label={t('access')} base="/access" tabs={tabs} current={params.tab} row={AccessTabs} />;
}
