// The forms that change the membership of the cluster, and those for its configuration backup.
import { call } from '../../app/api';
import { lacks } from '../../app/rights';
import { go } from '../../app/router';
import { useLoad } from '../../app/use-api';
import { readJoinToken } from '../../core/login';
import { placeOfTask } from '../../core/task';
import { FormPanel } from '../../forms/form';
import { derive } from '../../forms/form-values';
import { closePanel } from '../../forms/panel';
import type { FormSpec } from '../../forms/use-form';
import type { Method } from '../../gen/api';
import { CopyButton } from '../../ui/button';
import { Note } from '../../ui/note';
import { t } from '../../texts/cluster';
import { t as common } from '../../texts/common';
import { t as nodes } from '../../texts/nodes';

type ClusterForm = FormSpec & { warning?: string };

/** Returns the `result` of a form that creates a join token. */
export function showToken(usage: string): FormSpec['result'] {
    return (token) => (
        <div class="form-command">
            <p>{usage}</p>
            <pre class="secret">{String(token)}</pre>
            <CopyButton text={String(token)} />
        </div>
    );
}

function joinForms(): Record<string, ClusterForm> {
    const onDone = (upid: unknown) => go(placeOfTask(String(upid)));
    const join = {
        verb: nodes('join'),
        labels: { hostname: nodes('member'), token: nodes('token'), username: common('user') },
        warning: nodes('joinText'),
        onDone,
    };
    return {
        create: {
            title: nodes('createCluster'),
            verb: common('create'),
            method: 'POST /cluster/config',
            first: ['clustername'],
            labels: { clustername: common('name') },
            suggestions: { clustername: [] },
            onDone,
        },
        join: {
            ...join,
            title: nodes('join'),
            method: 'POST /cluster/config/join-token',
            first: ['token'],
            extra: { hostname: { type: 'string' } },
            notes: ({ token }) => [
                Boolean(token) &&
                    !readJoinToken(token).address && { text: t('noJoinToken'), at: 'token', blocks: true },
            ],
            effective: ({ token = '' }) => ({ hostname: readJoinToken(token).address }),
            toRequest: (values) => {
                const { token, address } = readJoinToken(values.token ?? '');
                return { ...values, token, hostname: values.hostname || address };
            },
        },
        password: {
            ...join,
            title: t('joinByPassword'),
            method: 'POST /cluster/config/join',
            first: ['hostname', 'fingerprint', 'username', 'password'],
        },
    };
}

function memberForms(node: string): Record<string, ClusterForm> {
    const verb = nodes('makeToken');
    return {
        token: {
            title: nodes('addNode'),
            verb,
            method: 'POST /cluster/config/token',
            result: showToken(nodes('tokenText')),
        },
        witness: {
            title: t('addWitness'),
            verb,
            method: 'POST /cluster/config/qdevice',
            result: showToken(t('witnessToken')),
        },
        expected: {
            title: t('expected'),
            method: 'POST /cluster/config/expected',
            labels: { expected: t('votes') },
            warning: t('expectedText'),
        },
        leave: {
            title: t('leave'),
            verb: t('leave'),
            method: 'POST /cluster/config/leave',
            destroys: true,
            warning: t('leaveText', { node }),
            question: () => ({
                title: `${t('leave')} · ${node}`,
                verb: t('leave'),
                lost: [t('leaveLost')],
                typeName: node,
            }),
        },
    };
}

function backupForms(): Record<string, ClusterForm> {
    const form = (verb: 'backup' | 'restore') => ({
        title: `${t('configuration')} · ${t(verb)}`,
        verb: t(verb),
        method: `POST /cluster/config/${verb}`,
        labels: { file: t('file') },
        wait: true,
    });
    const question: FormSpec['question'] = ({ file = '' }) => ({
        title: form('restore').title,
        verb: t('restore'),
        lost: [t('restoreLost', { file })],
        typeName: file,
    });
    return { backup: form('backup'), restore: { ...form('restore'), question } };
}

const formsOf = (node: string) => ({ ...joinForms(), ...memberForms(node), ...backupForms() });

export function clusterRefusal(action: string): string | undefined {
    return lacks(formsOf('')[action].method as Method);
}

/** Returns the addresses of the node, and the one that the cluster takes unless the user chooses. */
async function readAddresses(node: string) {
    const [interfaces, members] = await Promise.all([
        call('GET /nodes/{node}/network', { node }),
        call('GET /cluster/status', {}),
    ]);
    const usual = members.find(({ type, name }) => type === 'node' && name === node)?.ip ?? '';
    const own = interfaces.flatMap(({ iface, address, address6 }) =>
        [address, address6].flatMap((value) => (value ? { value, label: value, detail: iface } : [])),
    );
    return {
        usual,
        offered:
            !usual || own.some(({ value }) => value === usual)
                ? own
                : [{ value: usual, label: usual }, ...own],
    };
}

function ClusterPanel({
    form: { warning, ...form },
    node,
    hasLink,
}: {
    form: ClusterForm;
    node: string;
    hasLink: boolean;
}) {
    const { usual = '', offered = [] } =
        useLoad(node, async () => (hasLink ? readAddresses(node) : undefined)).data ?? {};
    const link: Partial<FormSpec> = {
        extra: { ...form.extra, link0: { type: 'string' } },
        first: [...(form.first ?? []), 'link0'],
        labels: { ...form.labels, link0: t('ownAddress') },
        help: { link0: t('ownAddressHelp') },
        suggestions: { ...form.suggestions, link0: offered },
        effective: (values) => ({ ...derive(form.effective, values), link0: usual }),
    };
    return (
        <FormPanel {...form} {...(hasLink && link)} onClose={closePanel}>
            {warning && <Note text={warning} />}
        </FormPanel>
    );
}

/** Returns the side panel for ?action=NAME. `node` is the node that serves the page. */
export function clusterPanel(action: string, node: string) {
    const forms = formsOf(node);
    if (!Object.hasOwn(forms, action)) return undefined;
    return (
        <ClusterPanel
            key={action}
            form={forms[action]}
            node={node}
            hasLink={Object.hasOwn(joinForms(), action)}
        />
    );
}
