// The ACME accounts and DNS plugins of the cluster.
import { useState } from 'preact/hooks';
import { call } from '../../app/api';
import { useCall } from '../../app/use-api';
import { toBase64 } from '../../core/base64';
import type { Values } from '../../core/schema';
import type { InputProps } from '../../forms/input';
import { Section } from '../../forms/section';
import type { FormSpec } from '../../forms/use-form';
import { Button } from '../../ui/button';
import { Facts, Failure, Loaded } from '../../ui/parts';
import { certificateTexts, t } from '../../texts/certificates';
import type { PlaceProps } from '../places';
import { SettingsTabs } from './settings-tabs';

const NSUPDATE = [
    'NSUPDATE_SERVER',
    'NSUPDATE_KEY_NAME',
    'NSUPDATE_KEY_SECRET',
    'NSUPDATE_SERVER_PORT',
    'NSUPDATE_ZONE',
];

/** Asks the authority only when the user wants it. */
function Terms({ input, directory }: { input: InputProps; directory: string }) {
    const [found, setFound] = useState<{ url?: string; error?: unknown }>();
    const load = () =>
        call('GET /cluster/acme/meta', { directory }).then(
            ({ termsOfService: url }) => setFound({ url }),
            (error) => setFound({ error }),
        );
    const url = found?.url;
    if (found && !url && !found.error) return <p class="muted">{t('noTerms')}</p>;
    if (!url)
        return found ? (
            <Failure error={found.error} retry={load} />
        ) : (
            <Button onClick={load}>{t('showTerms')}</Button>
        );
    return (
        <div class="input">
            {/^https?:/.test(url) ? (
                <a class="underlined" href={url} target="_blank" rel="noreferrer">
                    {url}
                </a>
            ) : (
                <span>{url}</span>
            )}
            <label class="check">
                <input
                    type="checkbox"
                    name="tos_url"
                    checked={input.value === url}
                    onChange={() => input.onChange(input.value === url ? '' : url)}
                />
                {t('agree')}
            </label>
        </div>
    );
}

function AccountFacts({ name }: { name: string }) {
    const account = useCall('GET /cluster/acme/account/{name}', { name });
    return (
        <Loaded from={account}>
            {({ directory, location, tos }) => (
                <Facts
                    facts={[
                        [t('directory'), directory],
                        [t('account'), location],
                        [t('terms'), tos],
                    ]}
                />
            )}
        </Loaded>
    );
}

function Accounts() {
    const known = useCall('GET /cluster/acme/directories', {}).data ?? [];
    const add: Partial<FormSpec> = {
        ...certificateTexts(),
        title: t('register'),
        verb: t('register'),
        wait: true,
        initial: { name: 'default' },
        first: ['name', 'contact', 'directory', 'tos_url'],
        suggestions: { directory: known.map(({ name = '', url = '' }) => ({ value: url, label: name })) },
        effective: { directory: t('chooseDirectory') },
        absent: ({ directory }) => (directory ? [] : ['tos_url']),
        controls: {
            tos_url: (input, { directory }) => <Terms key={directory} input={input} directory={directory} />,
        },
        notes: ({ directory }) => [!directory && { text: t('stagingFirst'), tone: 'info', blocks: true }],
    };
    return (
        <Section
            thing="acmeAccount"
            title={t('accounts')}
            api="/cluster/acme/account"
            id="name"
            columns={['name']}
            empty={t('noAccount')}
            add={add}
            edit={(row) => ({
                ...certificateTexts(),
                wait: true,
                preview: () => <AccountFacts name={String(row.name)} />,
            })}
            remove={() => ({ lost: [t('accountLost')], kept: [t('accountKept')] })}
        />
    );
}

type Variables = Record<string, { description?: string }>;

/** The variables that an API describes have inputs of their own. Empty inputs keep the stored variables. */
function toPlugin(values: Values, variables: string[]): Values {
    const { data = '', ...rest } = Object.fromEntries(
        Object.entries(values).filter(([name]) => !variables.includes(name)),
    );
    const lines = variables.filter((name) => values[name]).map((name) => `${name}=${values[name]}\n`);
    const text = lines.join('') + data;
    return text ? { ...rest, data: toBase64(text) } : rest;
}

/** A variable in lower case could have the name of a parameter, so it stays in the free text. */
function variablesOf(schema: unknown): Variables {
    const { fields = {} } = (schema ?? {}) as { fields?: Variables };
    return Object.fromEntries(Object.entries(fields).filter(([name]) => /[A-Z]/.test(name)));
}

function Plugins() {
    const apis = useCall('GET /cluster/acme/challenge-schema', {}).data ?? [];
    const all: Variables = Object.assign({}, ...apis.map(({ schema }) => variablesOf(schema)));
    const ofScripts = Object.keys(all).filter((name) => !NSUPDATE.includes(name));
    const variables = [...NSUPDATE, ...ofScripts];
    const unusedInputs = ({ api }: Values) => {
        if (api === 'nsupdate') return ['data', ...ofScripts];
        const own = variablesOf(apis.find(({ id }) => id === api)?.schema);
        return variables.filter((name) => !(name in own));
    };
    const { labels, help } = certificateTexts();
    const form: Partial<FormSpec> = {
        labels: { ...Object.fromEntries(ofScripts.map((name) => [name, name])), ...labels },
        help: {
            ...Object.fromEntries(ofScripts.map((name) => [name, all[name].description ?? ''])),
            ...help,
        },
        extra: Object.fromEntries(
            variables.map((name) => [name, { type: 'string', secret: /token|key$|secret|pass/i.test(name) }]),
        ),
        choices: {
            api: apis.map(({ id = '', name = '' }) => ({
                value: id,
                label: id === 'nsupdate' || name === id ? name : `${name} (${id})`,
            })),
        },
        absent: unusedInputs,
        toRequest: (values) => toPlugin(values, variables),
    };
    return (
        <Section
            thing="dnsPlugin"
            title={t('plugins')}
            api="/cluster/acme/plugins"
            id="plugin"
            item="/cluster/acme/plugins/{id}"
            read={() => call('GET /cluster/acme/plugins', { type: 'dns' })}
            columns={[
                { title: t('name'), cell: (row) => String(row.plugin) },
                { title: t('api'), cell: (row) => String(row.api) },
                'nodes',
                'disable',
            ]}
            first={['id', 'api', ...NSUPDATE.slice(0, 3), ...ofScripts, 'data', 'validation-delay']}
            empty={t('noPlugins')}
            add={{ ...form, fixed: { type: 'dns' }, initial: { api: 'nsupdate' } }}
            edit={(row) => ({
                ...form,
                reread: () => Promise.resolve({ ...row, data: '' }),
                absent: (values) => ['type', ...unusedInputs(values)],
                notes: () => [{ text: t('keptVariables'), tone: 'info' }],
            })}
        />
    );
}

const tabs = ['accounts', 'dns'] as const;

export default function Acme({ params: { tab = tabs[0] } }: PlaceProps) {
    return (
        <>
            <SettingsTabs current={tab === 'dns' ? '/settings/acme/dns' : '/settings/acme'} />
            {tab === 'dns' ? <Plugins /> : <Accounts />}
        </>
    );
}
