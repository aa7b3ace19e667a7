// The actions on a node, for the list of nodes and for the page of a node.
import { call } from '../../app/api';
import { resourcesOf, store } from '../../app/resources';
import { lacks, may } from '../../app/rights';
import { runTask } from '../../app/tasks';
import { ask, confirm } from '../../ui/dialog';
import type { MenuItem } from '../../ui/menu';
import { notify, notifyError } from '../../ui/notices';
import { t } from '../../texts/nodes';
import { t as system } from '../../texts/system';

/** The search finds an action by the terms of its name. */
type NodeAction = MenuItem & { name: string };

export function otherNodes(node: string): string[] {
    const online = resourcesOf('node').filter((other) => other.status === 'online' && other.node !== node);
    return online.map((other) => other.node).sort();
}

async function startAll(node: string): Promise<void> {
    const fields = (
        <label class="check">
            <input type="checkbox" name="force" />
            {t('alsoWithoutOnboot')}
        </label>
    );
    const title = `${t('startAll')} · ${node}`;
    const form = await ask({ title, text: t('startAllText'), verb: t('startAll'), fields, harmless: true });
    if (form) await runTask(title, call('POST /nodes/{node}/startall', { node, force: form.has('force') }));
}

function countRunning(node: string): number {
    return resourcesOf('qemu', 'lxc').filter((guest) => guest.node === node && guest.status === 'running')
        .length;
}

async function stopAll(node: string): Promise<void> {
    const count = countRunning(node);
    const title = `${t('stopAll')} · ${node}`;
    if (await confirm({ title, text: t('stopAllText', { count }), verb: t('stopAll') })) {
        await runTask(title, call('POST /nodes/{node}/stopall', { node }));
    }
}

async function suspendAll(node: string): Promise<void> {
    const title = `${t('suspendAll')} · ${node}`;
    if (await confirm({ title, text: t('suspendAllText'), verb: t('suspendAll') })) {
        await runTask(title, call('POST /nodes/{node}/suspendall', { node }));
    }
}

function TargetField({ node, automatic }: { node: string; automatic?: boolean }) {
    return (
        <label class="field">
            {t('target')}
            <select name="target">
                {automatic && <option value="">{t('anyTarget')}</option>}
                {otherNodes(node).map((name) => (
                    <option value={name}>{name}</option>
                ))}
            </select>
        </label>
    );
}

async function migrateAll(node: string): Promise<void> {
    const fields = (
        <>
            <TargetField node={node} />
            <label class="check">
                <input type="checkbox" name="disks" defaultChecked />
                {t('withLocalDisks')}
            </label>
        </>
    );
    const title = `${t('migrateAll')} · ${node}`;
    const form = await ask({ title, text: t('migrateAllText'), verb: t('migrateAll'), fields });
    if (!form) return;
    const params = { node, target: String(form.get('target')), 'with-local-disks': form.has('disks') };
    await runTask(title, call('POST /nodes/{node}/migrateall', params));
}

async function remove(node: string): Promise<void> {
    const fields = (
        <label class="check">
            <input type="checkbox" name="force" />
            {t('removeForce')}
        </label>
    );
    const title = `${t('remove')} · ${node}`;
    const form = await ask({
        title,
        text: t('removeText'),
        lost: [t('removeLost')],
        verb: t('remove'),
        fields,
        typeName: node,
    });
    if (form)
        await runTask(title, call('DELETE /cluster/config/nodes/{node}', { node, force: form.has('force') }));
}

function removeItem(node: string): NodeAction[] {
    const nodes = resourcesOf('node');
    if (nodes.length < 2) return [];
    const online = nodes.some((other) => other.node === node && other.status === 'online');
    const refusal =
        lacks('DELETE /cluster/config/nodes/{node}', { node }) ?? (online ? t('stillOnline') : undefined);
    return [
        {
            icon: 'trash',
            name: 'remove',
            label: t('remove'),
            destroys: true,
            refusal,
            run: () => void remove(node),
        },
    ];
}

async function drain(node: string): Promise<void> {
    const fields = <TargetField node={node} automatic />;
    const title = `${t('drain')} · ${node}`;
    const form = await ask({ title, text: t('drainText'), verb: t('drain'), fields });
    if (!form) return;
    await runTask(
        title,
        call('POST /nodes/{node}/drain', { node, target: String(form.get('target')) || undefined }),
    );
}

/** Returns the warning if Ceph cannot do without the node now. Most clusters have no Ceph, and answer with an error. */
async function askCeph(node: string): Promise<string> {
    const question = { node, service: 'node', id: node, action: 'stop' } as const;
    const answer = await call('GET /nodes/{node}/ceph/cmd-safety', question).catch(() => undefined);
    return answer && !answer.safe ? ` ${t('cephNeedsNode', { reason: answer.status ?? '' })}` : '';
}

/** The node stays up if a guest that should move could not. */
async function power(node: string, command: 'reboot' | 'shutdown'): Promise<void> {
    const count = countRunning(node);
    const fields = count > 0 && otherNodes(node).length > 0 && may('POST /nodes/{node}/drain', { node }) && (
        <label class="check">
            <input type="checkbox" name="drain" defaultChecked />
            {t('drainFirst')}
        </label>
    );
    const title = `${t(command)} · ${node}`;
    const text = `${t('stopAllText', { count })} ${t(command === 'reboot' ? 'rebootText' : 'shutdownText')}`;
    const warning = otherNodes(node).length > 0 ? await askCeph(node) : '';
    const form = await ask({ title, text: text + warning, verb: t(command), fields });
    if (!form) return;
    const drainTitle = `${t('drain')} · ${node}`;
    if (form.has('drain') && !(await runTask(drainTitle, call('POST /nodes/{node}/drain', { node })))) return;
    try {
        await call('POST /nodes/{node}/status', { node, command });
        notify(t('goesDown', { node }));
    } catch (error) {
        notifyError(error, title);
    }
}

function powerItems(node: string): NodeAction[] {
    const isOnline = store.peek(`node/${node}`)?.status === 'online';
    const refusal = lacks('POST /nodes/{node}/status', { node }) ?? (isOnline ? undefined : t('isOffline'));
    const wake: NodeAction = {
        icon: 'plug',
        name: 'wake',
        label: system('wake'),
        refusal: lacks('POST /nodes/{node}/wakeonlan', { node }),
        run: () =>
            void runTask(`${system('wake')} · ${node}`, call('POST /nodes/{node}/wakeonlan', { node })),
    };
    return [
        ...(isOnline ? [] : [wake]),
        {
            icon: 'restart',
            name: 'reboot',
            label: t('reboot'),
            refusal,
            run: () => void power(node, 'reboot'),
        },
        {
            icon: 'power',
            name: 'shutdown',
            label: t('shutdown'),
            refusal,
            run: () => void power(node, 'shutdown'),
        },
    ];
}

function maintenanceItem(node: string): NodeAction[] {
    if (!store.peek(`node/${node}`)?.maintenance) return [];
    const label = t('endMaintenance');
    const run = () =>
        void runTask(`${label} · ${node}`, call('DELETE /cluster/ha/nodes/{node}/maintenance', { node }));
    return [
        {
            icon: 'wrench',
            name: 'endMaintenance',
            label,
            refusal: lacks('DELETE /cluster/ha/nodes/{node}/maintenance', { node }),
            run,
        },
    ];
}

export function nodeMenu(node: string): NodeAction[] {
    const alone = otherNodes(node).length ? undefined : t('noOtherNode');
    return [
        {
            icon: 'play',
            name: 'startAll',
            label: t('startAll'),
            refusal: lacks('POST /nodes/{node}/startall', { node }),
            run: () => void startAll(node),
        },
        {
            icon: 'power',
            name: 'stopAll',
            label: t('stopAll'),
            refusal: lacks('POST /nodes/{node}/stopall', { node }),
            run: () => void stopAll(node),
        },
        {
            icon: 'pause',
            name: 'suspendAll',
            label: t('suspendAll'),
            refusal: lacks('POST /nodes/{node}/suspendall', { node }),
            run: () => void suspendAll(node),
        },
        {
            icon: 'move',
            name: 'migrateAll',
            label: t('migrateAll'),
            refusal: lacks('POST /nodes/{node}/migrateall', { node }) ?? alone,
            run: () => void migrateAll(node),
        },
        {
            icon: 'move',
            name: 'drain',
            label: t('drain'),
            refusal: lacks('POST /nodes/{node}/drain', { node }) ?? alone,
            run: () => void drain(node),
        },
        ...maintenanceItem(node),
        ...powerItems(node),
        ...removeItem(node),
    ];
}
