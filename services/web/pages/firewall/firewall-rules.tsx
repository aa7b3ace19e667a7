// The firewall rules of a scope or a security group, with their forms.
import { request } from '../../app/api';
import { query } from '../../app/router';
import type { Values } from '../../core/schema';
import type { Row } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel, openPanel } from '../../forms/panel';
import { Section } from '../../forms/section';
import type { FormSpec } from '../../forms/use-form';
import { Button } from '../../ui/button';
import { Note } from '../../ui/note';
import { Loaded } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { t } from '../../texts/firewall';
import { change, guarded } from './firewall-guard';
import { listOf, moveRule, readRules, type RuleList } from './firewall-rule-data';
import { groupRuleForm, newRule, ruleForm, usePickers, type Pickers } from './firewall-rule-form';
import { RuleRows } from './firewall-rule-rows';
import { CLUSTER, lacksIn, type ScopeProps } from './firewall-scope';
import { sentenceOf } from './firewall-sentence';

const FROM_THE_LOG = ['type', 'proto', 'dport', 'icmp-type', 'source', 'dest'];

const nameOf = ({ pos }: Row) => t('ruleInText', { pos: String(pos) });

function designOf({ scope, group }: RuleList, pickers: Pickers, type?: unknown): Partial<FormSpec> {
    return type === 'group'
        ? groupRuleForm(scope, pickers)
        : ruleForm(scope, pickers, !group && scope.kind !== 'vnet');
}

function addForm(list: RuleList, pickers: Pickers, fixed: Values = {}): FormSpec {
    return {
        ...designOf(list, pickers, fixed.type),
        ...guarded(`POST ${list.api}`),
        title: t(fixed.type === 'group' ? 'insertGroup' : 'newRule'),
        verb: common('add'),
        fixed: { ...list.params, pos: 'last', ...fixed },
        initial: fixed.type === 'group' ? { enable: '1' } : newRule(list.scope),
    };
}

/** The id names the rule, and the form sends only its changes. So it needs no digest, and others can edit the list. */
function editForm(list: RuleList, pickers: Pickers, rule: Row): Partial<FormSpec> {
    const reread = async () => {
        const now = await request<Row>(`GET ${list.api}/{pos}`, { ...list.params, pos: rule.id });
        return { ...now, pos: undefined, digest: undefined };
    };
    const title = t('rule', { pos: String(rule.pos) });
    return {
        ...designOf(list, pickers, rule.type),
        ...guarded(`PUT ${list.api}/{pos}`, ['moveto']),
        title,
        reread,
    };
}

/** The log opens the action "allow", with the values of the rule as `for`. */
function panelOf(list: RuleList, pickers: Pickers) {
    const action = query.value.get('action');
    if (action === 'group')
        return <FormPanel {...addForm(list, pickers, { type: 'group' })} onClose={closePanel} />;
    if (action !== 'allow') return undefined;
    const given = new URLSearchParams(query.value.get('for') ?? '');
    const values = Object.fromEntries([...given].filter(([name]) => FROM_THE_LOG.includes(name)));
    const isFirst = given.get('pos') === '0';
    return (
        <FormPanel
            {...addForm(list, pickers, isFirst ? { pos: '0' } : {})}
            initial={{ ...newRule(list.scope), ...values }}
            onClose={closePanel}
        >
            {isFirst && <Note tone="info" text={t('goesFirst')} />}
        </FormPanel>
    );
}

function RuleSection({ list, pickers }: { list: RuleList; pickers: Pickers }) {
    const { scope, group, api, params } = list;
    const refusal = lacksIn(scope, 'PUT', 'rules/{pos}');
    const read = async () =>
        (await readRules(list)).map((rule, index, all) => ({
            ...rule,
            last: String(Number(index === all.length - 1)),
            // The filter searches all values.
            digest: '',
            sentence: sentenceOf(rule),
        }));
    return (
        <Section
            thing="firewallRule"
            title={group ? t('groupNamed', { group }) : t('rules')}
            back={group ? { href: CLUSTER.href('groups'), label: t('groups') } : undefined}
            {...{ api, params, read }}
            id="id"
            item={`${api}/{pos}`}
            order={(a, b) => Number(a.pos) - Number(b.pos)}
            columns={[]}
            layout={(rules, controls) => <RuleRows {...{ list, controls }} rules={rules as Values[]} />}
            drawsEmpty
            nameOf={nameOf}
            menuName={nameOf}
            facts={() => ({ ...scope.facts })}
            add={addForm(list, pickers)}
            edit={(rule) => Boolean(rule.type) && editForm(list, pickers, rule)}
            remove={(rule) => ({
                lost: [sentenceOf(rule as Values)],
                call: () => change(`DELETE ${api}/{pos}`, { ...params, pos: rule.id }),
            })}
            actions={[
                {
                    name: 'first',
                    icon: 'up',
                    label: t('toTop'),
                    refusal,
                    run: ({ id }) => moveRule(list, String(id), () => 0),
                },
                {
                    name: 'last',
                    icon: 'down',
                    label: t('toBottom'),
                    refusal,
                    run: ({ id }) => moveRule(list, String(id), (ids) => ids.length - 1),
                },
            ]}
            panel={panelOf(list, pickers)}
        >
            {!group && (
                <Button
                    icon="list"
                    refusal={lacksIn(scope, 'POST', 'rules')}
                    onClick={() => openPanel({ action: 'group' })}
                >
                    {t('insertGroup')}
                </Button>
            )}
        </Section>
    );
}

export function Rules({ scope, group }: ScopeProps & { group?: string }) {
    return (
        <Loaded from={usePickers(scope)}>
            {(pickers) => <RuleSection list={listOf(scope, group)} pickers={pickers} />}
        </Loaded>
    );
}
