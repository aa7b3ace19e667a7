// Reads and reorders a list of firewall rules.
import { request } from '../../app/api';
import { movetoOf } from '../../core/network/firewall';
import { toValues, type Values } from '../../core/schema';
import { runChange, type Row } from '../../forms/data';
import { schemaOf } from '../../forms/schema';
import { t as common } from '../../texts/common';
import { t } from '../../texts/firewall';
import { change } from './firewall-guard';
import { CLUSTER, read, seesCluster, type Scope } from './firewall-scope';

/** The rules of a scope, or those of one of the cluster's security groups. */
export interface RuleList {
    scope: Scope;
    group?: string;
    api: string;
    params: Scope['params'];
}

export function listOf(scope: Scope, group?: string): RuleList {
    return group
        ? { scope, group, api: `${CLUSTER.api}/groups/{group}`, params: { group } }
        : { scope, api: `${scope.api}/rules`, params: scope.params };
}

export async function readRules({ api, params }: RuleList): Promise<Values[]> {
    return (await request<Row[]>(`GET ${api}`, params)).map(toValues);
}

/** Returns the policies in the form of rules, with the ids of their counters. A node has those of the cluster. */
export async function readPolicies({ scope, group }: RuleList): Promise<Values[]> {
    if (group || (scope.kind === 'node' && !seesCluster())) return [];
    const owner = scope.kind === 'node' ? CLUSTER : scope;
    const options = toValues(await read<Row>(owner, 'options'));
    const { fields } = schemaOf(`PUT ${owner.api}/options`);
    return ['in', 'out', 'forward']
        .filter((type) => `policy_${type}` in fields)
        .map((type) => ({
            id: `policy-${type}`,
            type,
            action: options[`policy_${type}`] ?? String(fields[`policy_${type}`].default),
            href: owner.href('options', { edit: `policy_${type}` }),
        }));
}

/** Returns the new position of a rule from the present order of the ids. */
export type Destination = (ids: string[], from: number) => number;

let lastMove = Promise.resolve();

async function move(list: RuleList, id: string, destination: Destination, label: string): Promise<void> {
    let from = -1;
    const send = async () => {
        const rules = await readRules(list);
        const ids = rules.map((rule) => rule.id);
        from = ids.indexOf(id);
        const to = destination(ids, from);
        if (from < 0 || to < 0) throw new Error(t('cannotMove'));
        const { digest } = rules[from];
        await change(`PUT ${list.api}/{pos}`, {
            ...list.params,
            pos: id,
            moveto: movetoOf(from, to),
            digest,
        });
    };
    const undo = () => moveRule(list, id, () => from, `${common('undo')} · ${t('moveRule')}`);
    await runChange(label, send(), undo);
}

/** Moves run one after another, each on the server's list, so that quick presses and other editors do no harm. */
export function moveRule(list: RuleList, id: string, destination: Destination, label = t('moveRule')): void {
    lastMove = lastMove.then(() => move(list, id, destination, label));
}
