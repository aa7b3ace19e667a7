// Draws firewall rules as sentences with their counters. Buttons and dragging reorder them.
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { say } from '../../app/messages';
import { query } from '../../app/router';
import type { Counter } from '../../core/network/firewall';
import { isOn, type Values } from '../../core/schema';
import { runChange, useFresh } from '../../forms/data';
import { LongList } from '../../forms/long-list';
import { openPanel } from '../../forms/panel';
import type { RowControls } from '../../forms/section';
import { Button } from '../../ui/button';
import { Icon } from '../../ui/icon';
import { Failure, Loaded } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { t } from '../../texts/firewall';
import { formatBytes } from '../../words/format';
import { change } from './firewall-guard';
import { listOf, moveRule, readPolicies, readRules, type RuleList } from './firewall-rule-data';
import { CLUSTER, keyOf, lacksIn, readCounters, seesCluster } from './firewall-scope';
import { sentenceOf } from './firewall-sentence';
import { VerdictIcon } from './firewall-verdict';

const COUNTERS_MS = 5000;
const FIRST_RULES = 100;

type Counters = Map<string, Counter> | undefined;

function Line(props: { rule: Values; counters: Counters; children: ComponentChildren }) {
    const { type, action, id, comment, fault, log = 'nolog', enable = '1' } = props.rule;
    const counter = props.counters?.get(id);
    return (
        <>
            {type === 'group' && !fault ? <Icon name="list" /> : <VerdictIcon action={fault ? '' : action} />}
            <div class="fw-text">
                {props.children} {!isOn(enable) && <span class="tag">{t('off')}</span>}
                {log !== 'nolog' && <span class="tag">{t('logged')}</span>}
                {comment && <small class="muted">{comment}</small>}
                {fault && <small class="bad">{t('notInForce', { fault: say(fault) })}</small>}
            </div>
            {counter && (
                <span class="fw-counter muted">
                    {t('packets', {
                        count: counter.packets,
                    })}
                    {counter.packets > 0 && ` · ${formatBytes(counter.bytes)}`}
                </span>
            )}
        </>
    );
}

/** Rules that act here but are edited elsewhere: those of a group, or those of the cluster on a node. */
function Borrowed({ list, counters }: { list: RuleList; counters: Counters }) {
    const href = (rule: string) =>
        list.group ? CLUSTER.href('groups', { group: list.group, rule }) : CLUSTER.href('rules', { rule });
    const line = (rule: Values) => (
        <li key={rule.id}>
            <Line {...{ rule, counters }}>
                <a href={href(rule.id)}>{sentenceOf(rule)}</a>
            </Line>
        </li>
    );
    return (
        <Loaded from={useFresh(keyOf(CLUSTER, `rules ${list.group}`), () => readRules(list))}>
            {(rules) => (
                <div class={list.group && 'fw-members'}>
                    {rules.length === 0 && <p class="muted">{t('noRules')}</p>}
                    <LongList items={rules} first={FIRST_RULES}>
                        {(shown) => <ol class="fw-rules">{shown.map(line)}</ol>}
                    </LongList>
                </div>
            )}
        </Loaded>
    );
}

function switchRule(list: RuleList, id: string, enable: boolean, label: string): void {
    const undo = () => switchRule(list, id, !enable, `${common('undo')} · ${label}`);
    void runChange(label, change(`PUT ${list.api}/{pos}`, { ...list.params, pos: id, enable }), undo);
}

interface RowProps {
    list: RuleList;
    rule: Values;
    counters: Counters;
    controls: RowControls;
    dragged: { current: string };
}

function RuleRow({ list, rule, counters, controls, dragged }: RowProps) {
    const { id, pos, type, action, fault } = rule;
    const refusal = lacksIn(list.scope, 'PUT', 'rules/{pos}');
    const sentence = sentenceOf(rule);
    const isEnabled = isOn(rule.enable);
    const isMarked = query.value.get('rule') === id;
    const row = useRef<HTMLLIElement>(null);
    // The browser drops the focus of an element that moves in the document.
    const focused = row.current?.contains(document.activeElement)
        ? (document.activeElement as HTMLElement)
        : null;
    useLayoutEffect(() => focused?.focus(), [pos]);
    useLayoutEffect(() => void (isMarked && row.current?.scrollIntoView({ block: 'center' })), [isMarked]);
    const toggle = (event: Event) => {
        event.preventDefault(); // only the server's answer moves the tick
        switchRule(list, id, !isEnabled, `${t(isEnabled ? 'turnOff' : 'turnOn')} · ${sentence}`);
    };
    const drop = (event: Event) => {
        event.preventDefault();
        if (dragged.current && dragged.current !== id)
            moveRule(list, dragged.current, (ids) => ids.indexOf(id));
    };
    const arrow = (icon: 'up' | 'down', step: number, atEnd: boolean) => (
        <Button
            kind="bare"
            icon={icon}
            label={t(icon, { pos })}
            refusal={refusal ?? (atEnd ? t('cannotMove') : undefined)}
            onClick={() => moveRule(list, id, (_, from) => from + step)}
        />
    );
    return (
        <li
            ref={row}
            class={isEnabled ? undefined : 'fw-off'}
            aria-current={isMarked || undefined}
            draggable={!refusal}
            onDragStart={() => (dragged.current = id)}
            onDragEnd={() => (dragged.current = '')}
            onDragOver={(event) => dragged.current && event.preventDefault()}
            onDrop={drop}
        >
            <label class="check fw-position" title={refusal}>
                <input
                    type="checkbox"
                    aria-label={t('isOn', { pos })}
                    checked={isEnabled}
                    disabled={Boolean(refusal)}
                    onClick={toggle}
                />
                {pos}
            </label>
            <Line {...{ rule, counters }}>
                {refusal || !type ? (
                    sentence
                ) : (
                    <button type="button" class="link" onClick={() => openPanel({ edit: id })}>
                        {sentence}
                    </button>
                )}
            </Line>
            <span class="fw-buttons">
                {arrow('up', -1, pos === '0')}
                {arrow('down', 1, isOn(rule.last))}
                {controls.menu(rule)}
            </span>
            {type === 'group' && !fault && seesCluster() && (
                <Borrowed list={listOf(CLUSTER, action)} counters={counters} />
            )}
        </li>
    );
}

function Policies({ list, counters }: { list: RuleList; counters: Counters }) {
    const line = (rule: Values) => (
        <li key={rule.id}>
            <Line {...{ rule, counters }}>
                <a href={rule.href}>{sentenceOf(rule)}</a>
            </Line>
        </li>
    );
    return (
        <Loaded from={useFresh(keyOf(list.scope, 'policies'), () => readPolicies(list))}>
            {(policies) =>
                policies.length > 0 && (
                    <>
                        <h2>{t('otherwise')}</h2>
                        <ul class="fw-rules fw-policies">{policies.map(line)}</ul>
                        {['cluster', 'node'].includes(list.scope.kind) && (
                            <p class="muted">{t('alwaysAllowed')}</p>
                        )}
                    </>
                )
            }
        </Loaded>
    );
}

export function RuleRows({
    list,
    rules,
    controls,
}: {
    list: RuleList;
    rules: Values[];
    controls: RowControls;
}) {
    const { scope, group } = list;
    const dragged = useRef('');
    // A group has counters only where it is used.
    const counted = useFresh(
        keyOf(scope, `counters ${group}`),
        async () => (group ? undefined : readCounters(scope)),
        COUNTERS_MS,
    );
    const counters = counted.data;
    return (
        <div class="card fw-list">
            {counted.error !== undefined && <Failure error={counted.error} retry={counted.reload} />}
            <p class="muted">{t(group ? 'groupOrder' : `${scope.kind}Order`)}</p>
            {rules.length === 0 && <p>{t('noRules')}</p>}
            <LongList items={rules} first={FIRST_RULES}>
                {(shown) => (
                    <ol class="fw-rules fw-own">
                        {shown.map((rule) => (
                            <RuleRow key={rule.id} {...{ list, rule, counters, controls, dragged }} />
                        ))}
                    </ol>
                )}
            </LongList>
            {scope.kind === 'node' && seesCluster() && (
                <>
                    <h2>{t('clusterRules')}</h2>
                    <Borrowed list={listOf(CLUSTER)} counters={counters} />
                </>
            )}
            {!group && <Policies {...{ list, counters }} />}
        </div>
    );
}
