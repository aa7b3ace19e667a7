// The realms, with a form that tests the connection and previews the users.
import { lacks } from '../../app/rights';
import { changes, filled } from '../../core/form-request';
import { isOn, toText, toValues, type Values } from '../../core/schema';
import { request } from '../../app/api';
import { useLoad } from '../../app/use-api';
import type { Row } from '../../forms/data';
import { labelOf, schemaOf } from '../../forms/schema';
import { Section, type RowAction } from '../../forms/section';
import type { FormSpec } from '../../forms/use-form';
import { t as common } from '../../texts/common';
import { realmInputs, t } from '../../texts/realms';
import { t as sections } from '../../texts/sections';
import { ConnectionTest } from './realm-report';
import { hasDirectory, SyncNow } from './realm-sync';

const TEST = 'POST /access/domains/{realm}/test';
const GENERAL = ['realm', 'type', 'comment', 'default', 'tfa', 'digest', 'delete'];
const PROVIDER =
    /^(issuer-url|client-.*|username-claim|scopes|prompt|acr-values|audiences|query-userinfo|autocreate|groups-.*)$/;
const FIRST_OF_DIRECTORY = ['server1', 'mode', 'domain', 'base_dn', 'user_attr', 'bind_dn', 'password'];
const FIRST_OF_PROVIDER = [
    'issuer-url',
    'client-id',
    'client-key',
    'username-claim',
    'autocreate',
    'groups-claim',
];
const PROPOSED: Record<string, Values> = {
    ldap: { mode: 'ldaps', verify: '1', user_attr: 'uid' },
    ad: { mode: 'ldaps', verify: '1', 'case-sensitive': '0' },
    openid: { 'username-claim': 'username' },
};

function applies(name: string, type: string): boolean {
    if (GENERAL.includes(name)) return true;
    if (type === 'openid') return PROVIDER.test(name) || name === 'capath';
    return (
        hasDirectory({ type }) &&
        !PROVIDER.test(name) &&
        name !== 'secure' &&
        (name !== 'domain' || type === 'ad')
    );
}

/** An absent setting means the safe side. */
const isTurnedOff = (value: string | undefined): boolean => Boolean(value) && !isOn(value);

function testable(values: Values): Values {
    return Object.fromEntries(Object.entries(values).filter(([name]) => name in schemaOf(TEST).fields));
}

/** For a stored realm, the test gets only the edits, so that it uses the stored password. */
function StoredTest({ realm, values }: { realm: string; values: Values }) {
    const stored = useLoad(realm, () => request<Row>('GET /access/domains/{realm}', { realm })).data;
    if (!stored) return null;
    const edits = changes(schemaOf(TEST).fields, { ...toValues(stored), realm }, testable(values));
    return <ConnectionTest params={{ realm, ...edits }} isProvider={stored.type === 'openid'} />;
}

function realmForm(method: string, row?: Row): Partial<FormSpec> {
    const typeOf = (values: Values) => toText(row?.type) || values.type;
    const server = [...FIRST_OF_DIRECTORY, ...FIRST_OF_PROVIDER];
    return {
        first: row ? [...server, 'tfa', 'default', 'comment'] : ['type', 'realm', ...server],
        hide: ['check-connection'],
        absent: (values) =>
            Object.keys(schemaOf(method).fields).filter((name) => !applies(name, typeOf(values))),
        choices: {
            type: (['ldap', 'ad', 'openid'] as const).map((value) => ({ value, label: t(value) })),
            mode: (['ldaps', 'ldap+starttls', 'ldap'] as const).map((value) => ({
                value,
                label: t(`${value}Mode`),
            })),
            tfa: [
                { value: '', label: t('optional') },
                { value: 'type=oath', label: t('required') },
            ],
        },
        suggestions: { realm: [], 'username-claim': ['username', 'email', 'subject'] },
        notes: (values, set) => {
            const isDirectory = hasDirectory({ type: typeOf(values) });
            const isPlain = values.mode ? values.mode === 'ldap' : isTurnedOff(values.secure);
            return [
                isDirectory &&
                    isPlain && {
                        text: t('plainNote'),
                        cure: { label: t('useTls'), run: () => set('mode', 'ldaps') },
                    },
                isDirectory &&
                    !isPlain &&
                    isTurnedOff(values.verify) && {
                        text: t('unverifiedNote'),
                        cure: { label: t('verify'), run: () => set('verify', '1') },
                    },
                typeOf(values) === 'openid' && {
                    text: t('redirectNote', { url: location.origin }),
                    tone: 'info',
                },
                Boolean(values.tfa) && !row?.tfa && { text: t('factorNote') },
            ];
        },
        preview: (values) => {
            if (!row)
                return (
                    <ConnectionTest params={filled(testable(values))} isProvider={values.type === 'openid'} />
                );
            return !isBuiltin(row) && <StoredTest realm={toText(row.realm)} values={values} />;
        },
        ...realmInputs(),
    };
}

function isBuiltin(row: Row): boolean {
    return row.type === 'pam' || row.type === 'pve';
}

export function Realms() {
    const sync: RowAction = {
        name: 'sync',
        icon: 'restart',
        label: t('sync'),
        applies: hasDirectory,
        refusal: ({ realm }) => lacks('POST /access/domains/{realm}/sync', { realm }),
        view: (row) => <SyncNow realm={toText(row.realm)} />,
    };
    return (
        <Section
            thing="realm"
            title={sections('realms')}
            api="/access/domains"
            id="realm"
            columns={[
                'realm',
                { title: labelOf('type'), cell: (row) => t.known(toText(row.type)) },
                {
                    title: t('secondFactor'),
                    cell: (row) => t(row.tfa ? 'required' : 'optional'),
                    minor: true,
                },
                {
                    title: t('offeredFirst'),
                    cell: (row) => (isOn(row.default) ? common('yes') : ''),
                    minor: true,
                },
                'comment',
            ]}
            add={{
                ...realmForm('POST /access/domains'),
                initial: ({ type = 'ldap' }) => ({ type, ...PROPOSED[type] }),
            }}
            edit={(row) => realmForm('PUT /access/domains/{realm}', row)}
            remove={(row) => !isBuiltin(row) && { previewed: true, force: t('forceRealm') }}
            actions={[sync]}
        />
    );
}
