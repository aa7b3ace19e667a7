// The certificate of a node's gateway, and the three ways to get one that browsers trust.
import { call } from '../../app/api';
import { lacks, may } from '../../app/rights';
import { query } from '../../app/router';
import { toValues } from '../../core/schema';
import { runChange, useFresh } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel, openPanel, Split } from '../../forms/panel';
import { TextFile } from '../../forms/text-file';
import type { FormSpec } from '../../forms/use-form';
import type { Api, Method } from '../../gen/api';
import { Button } from '../../ui/button';
import { confirm } from '../../ui/dialog';
import { Note } from '../../ui/note';
import { Card, Facts, Loaded } from '../../ui/parts';
import { certificateTexts, t } from '../../texts/certificates';
import { formatTime } from '../../words/format';

type Certificate = Api['GET /nodes/{node}/certificates/info']['out'][number];

const SLOTS = [0, 1, 2, 3, 4, 5].map((index) => `acmedomain${index}`);

async function readAcme(node: string) {
    if (!may('GET /cluster/acme/plugins')) return undefined;
    const [config, accounts, plugins] = await Promise.all([
        call('GET /nodes/{node}/config', { node }),
        call('GET /cluster/acme/account', {}),
        call('GET /cluster/acme/plugins', {}),
    ]);
    return { config: toValues(config), accounts: accounts.map(({ name = '' }) => name), plugins };
}

/** Shows one empty name after the last one. Saving also orders the certificate. */
function orderForm(
    node: string,
    { config, accounts, plugins }: NonNullable<Awaited<ReturnType<typeof readAcme>>>,
): FormSpec {
    const methods = plugins
        .filter(({ disable }) => !disable)
        .map(({ plugin = '', type }) => ({
            value: plugin,
            label: type === 'dns' ? t('byDns', { plugin }) : t('byHttp'),
        }));
    const parts = (slot: string) => ['domain', 'plugin', 'alias'].map((part) => `${slot}.${part}`);
    const each = <T,>(part: string, value: T) =>
        Object.fromEntries(SLOTS.map((slot) => [`${slot}.${part}`, value]));
    return {
        title: t('order'),
        verb: t('order'),
        method: 'PUT /nodes/{node}/config',
        fixed: { node },
        current: config,
        spread: ['acme', ...SLOTS],
        only: ['acme', ...SLOTS],
        first: ['acme.account', ...SLOTS.slice(0, 3).flatMap((slot) => parts(slot).slice(0, 2))],
        labels: {
            'acme.account': t('account'),
            'acme.domains': t('moreNames'),
            ...each('domain', t('name')),
            ...each('plugin', t('proof')),
            ...each('alias', t('alias')),
        },
        help: { 'acme.account': '', ...each('domain', ''), ...each('plugin', '') },
        choices: { 'acme.account': accounts, ...each('plugin', methods) },
        absent: (values) =>
            SLOTS.flatMap((slot, index) =>
                values[`${slot}.domain`]
                    ? []
                    : parts(slot).slice(index === 0 || values[`${SLOTS[index - 1]}.domain`] ? 1 : 0),
            ),
        notes: (values) => [
            accounts.length === 0 && {
                text: t('noAccount'),
                blocks: true,
                cure: { label: t('register'), href: '/settings/acme?add=1' },
            },
            { text: t('pinned'), tone: 'info' },
            SLOTS.some(
                (slot) =>
                    values[`${slot}.domain`]?.startsWith('*') &&
                    (values[`${slot}.plugin`] || 'standalone') === 'standalone',
            ) && { text: t('wildcard'), blocks: true },
        ],
        followUp: () => ({
            method: 'POST /nodes/{node}/certificates/acme/certificate',
            params: { node, force: 1 },
        }),
        wait: true,
    };
}

function plainForms(node: string): Record<string, FormSpec> {
    const shared = { ...certificateTexts(), notes: () => [{ text: t('pinned'), tone: 'info' as const }] };
    const text: FormSpec['controls'] = {
        certificates: (input) => <TextFile {...input} />,
        key: (input) => <TextFile {...input} />,
    };
    return {
        upload: {
            ...shared,
            title: t('upload'),
            verb: t('upload'),
            method: 'POST /nodes/{node}/certificates/custom',
            fixed: { node, force: 1 },
            only: ['certificates', 'key'],
            controls: text,
        },
        issue: {
            ...shared,
            title: t('issue'),
            verb: t('issue'),
            method: 'POST /nodes/{node}/certificates/own',
            fixed: { node },
        },
    };
}

async function remove(node: string, revokes: boolean): Promise<void> {
    const title = t(revokes ? 'revoke' : 'remove');
    if (!(await confirm({ title, verb: title, text: t('removeText') }))) return;
    await runChange(
        title,
        revokes
            ? call('DELETE /nodes/{node}/certificates/acme/certificate', { node })
            : call('DELETE /nodes/{node}/certificates/custom', { node }),
    );
}

function CertificateCard({ node, row }: { node: string; row: Certificate }) {
    const { origin = '', notafter = 0, pem = '' } = row;
    const isAuthority = row.filename === 'pve-root-ca.pem';

    const renew = () =>
        runChange(t('renew'), call('PUT /nodes/{node}/certificates/acme/certificate', { node, force: true }));
    const action = (
        <div class="row">
            {isAuthority && (
                <a
                    class="btn"
                    download="atoll-authority.crt"
                    href={`data:application/x-x509-ca-cert,${encodeURIComponent(pem)}`}
                >
                    {t('download')}
                </a>
            )}
            {origin === 'acme' && (
                <Button
                    refusal={lacks('PUT /nodes/{node}/certificates/acme/certificate', { node })}
                    onClick={renew}
                >
                    {t('renew')}
                </Button>
            )}
            {origin === 'acme' && (
                <Button
                    refusal={lacks('DELETE /nodes/{node}/certificates/acme/certificate', { node })}
                    onClick={() => remove(node, true)}
                >
                    {t('revoke')}
                </Button>
            )}
            {row.filename === 'pveproxy-ssl.pem' && (
                <Button
                    refusal={lacks('DELETE /nodes/{node}/certificates/custom', { node })}
                    onClick={() => remove(node, false)}
                >
                    {t('remove')}
                </Button>
            )}
        </div>
    );
    return (
        <Card title={t(isAuthority ? 'authority' : row.active ? 'active' : 'spare')} action={action}>
            {notafter < Date.now() / 1000 && <Note tone="bad" text={t('expired')} />}
            {row.active === 1 && origin === 'self-signed' && <Note text={t('untrusted')} />}
            <Facts
                facts={[
                    [t('origin'), !isAuthority && t.known(origin)],
                    [t('names'), row.san?.join(', ')],
                    [t('issuer'), row.issuer],
                    [t('validUntil'), formatTime(notafter)],
                    [t('fingerprint'), <code>{row.fingerprint}</code>],
                ]}
            />
        </Card>
    );
}

export default function NodeCertificates({ node }: { node: string }) {
    const rows = useFresh(`certificates ${node}`, () =>
        call('GET /nodes/{node}/certificates/info', { node }),
    );
    const acme = useFresh(`acme ${node}`, () => readAcme(node)).data;
    const action = query.value.get('action') ?? '';
    const form = action === 'order' ? acme && orderForm(node, acme) : plainForms(node)[action];
    return (
        <Split panel={form && <FormPanel {...form} onClose={closePanel} />}>
            <div class="page">
                <div class="row">
                    {(['order', 'upload', 'issue'] as const).map((name) => (
                        <Button
                            refusal={lacks(
                                name === 'order'
                                    ? 'PUT /nodes/{node}/config'
                                    : (plainForms(node)[name].method as Method),
                                { node },
                            )}
                            onClick={() => openPanel({ action: name })}
                        >
                            {t(name)}
                        </Button>
                    ))}
                </div>
                <Loaded from={rows}>
                    {(all) => [...all].reverse().map((row) => <CertificateCard node={node} row={row} />)}
                </Loaded>
            </div>
        </Split>
    );
}
