// The forms that change the membership of the cluster, and those for its configuration backup.
import { lacks } from '../../app/rights';
import { go } from '../../app/router';
import { placeOfTask } from '../../core/task';
import { FormPanel } from '../../forms/form';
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
            first: ['clustername', 'link0'],
            labels: { clustername: common('name') },
            suggestions: { clustername: [] },
            onDone,
        },
        join: {
            ...join,
            title: nodes('join'),
            method: 'POST /cluster/config/join-token',
            first: ['hostname', 'token'],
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

/** Returns the side panel for ?action=NAME. `node` is the node that serves the page. */
export function clusterPanel(action: string, node: string) {
    const forms = formsOf(node);
    if (!Object.hasOwn(forms, action)) return undefined;
    const { warning, ...form } = forms[action];
    return (
        <FormPanel {...form} onClose={closePanel}>
            {warning && <Note text={warning} />}
        </FormPanel>
    );
}
