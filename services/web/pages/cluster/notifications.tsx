// The notification targets and matchers of the cluster.
import { call, request } from '../../app/api';
import { lacks } from '../../app/rights';
import { query } from '../../app/router';
import { parseFieldRule } from '../../core/matcher';
import type { Params } from '../../core/request';
import { splitList } from '../../core/schema';
import { runChange, useFresh, type Row } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel } from '../../forms/panel';
import { Section } from '../../forms/section';
import { Subtabs } from '../../forms/subtabs';
import { ChosenType, chosenType, TypeCards } from '../../forms/type-cards';
import type { Method } from '../../gen/api';
import { Button } from '../../ui/button';
import { Loaded, type Column } from '../../ui/parts';
import { t as forms } from '../../texts/forms';
import { t } from '../../texts/notifications';
import { language } from '../../words/words';
import {
    matcherForm,
    nameOfEvent,
    newTargetForm,
    ruleFor,
    ruleName,
    targetForm,
    targetTypes,
    valuesOf,
} from './notification-forms';
import type { PlaceProps } from '../places';
import { SettingsTabs } from './settings-tabs';

const ENDPOINTS = '/cluster/notifications/endpoints';
const TEST = 'POST /cluster/notifications/targets/{name}/test';
const DAYS = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun'];

const readTargets = () => call('GET /cluster/notifications/targets', {});
const readRules = () => request<Row[]>('GET /cluster/notifications/matchers');
const targetsOf = (rule: Row) => (rule.target as string[]) ?? [];
const stateColumn = (): Column<Row> => ({
    title: t('state'),
    cell: (row) => (
        <span class={row.disable ? 'muted' : 'ok'}>{t(row.disable ? 'disabled' : 'enabled')}</span>
    ),
});

function EditTarget({ row: { name, type } }: { row: Row }) {
    const [path, fixed] = [`${ENDPOINTS}/${type}/{name}`, { name: String(name) }];
    const entry = useFresh(`target ${name}`, () => request<Row>(`GET ${path}`, fixed), 0);
    return (
        <Loaded from={entry}>
            {(found) => (
                <FormPanel
                    title={fixed.name}
                    done={() => forms('saved', fixed)}
                    method={`PUT ${path}`}
                    fixed={fixed}
                    {...targetForm(String(type), valuesOf(found))}
                    onClose={closePanel}
                />
            )}
        </Loaded>
    );
}

/** Adds a rule for a target that none names. `rules` is undefined until they are read. */
function sendHere(rules: Row[] | undefined, taken: string[]) {
    const run = ({ name }: Row) => {
        const { method, params } = ruleFor(String(name), taken);
        void runChange(`${t('sendHere')} · ${name}`, request(method, params));
    };
    const isNamed = (row: Row) =>
        rules?.some((rule) => !rule.disable && targetsOf(rule).includes(String(row.name))) ?? true;
    return {
        name: 'rule',
        icon: 'plus',
        label: t('sendHere'),
        applies: (row: Row) => !row.disable && !isNamed(row),
        refusal: lacks('POST /cluster/notifications/matchers'),
        run,
    } as const;
}

/** A phone has no room for the button, and finds it in the menu. */
function targetState(action: ReturnType<typeof sendHere>): Column<Row> {
    const plain = stateColumn();
    const cell = (row: Row) => {
        if (!action.applies(row)) return plain.cell(row);
        return (
            <div class="row">
                <span class="warn">{t('noRule')}</span>
                <span class="desktop">
                    <Button refusal={action.refusal} onClick={() => action.run(row)}>
                        {action.label}
                    </Button>
                </span>
            </div>
        );
    };
    return { ...plain, cell };
}

/** The rule that came with a target goes with it, unless the target must stay for another rule. */
function removalOf({ name: id, type }: Row, rules: Row[]) {
    const name = String(id);
    const users = rules.filter((rule) => targetsOf(rule).includes(name));
    const isOwn = (rule: Row) => targetsOf(rule).length === 1 && String(rule.name).startsWith(ruleName(name));
    const own = users.length === 1 && isOwn(users[0]) ? String(users[0].name) : undefined;
    return {
        ...(own && { lost: [forms('itsSettings'), t('losesRule', { name: own })] }),
        calls: [`DELETE ${ENDPOINTS}/${type}/{name}` as Method, { name }] as [Method, Params],
        call: async () => {
            if (own) await call('DELETE /cluster/notifications/matchers/{name}', { name: own });
            return request(`DELETE ${ENDPOINTS}/${type}/{name}`, { name });
        },
    };
}

function Targets() {
    const targets = useFresh('targets', readTargets).data ?? [];
    const rules = useFresh('rules', readRules).data;
    const taken = [...targets, ...(rules ?? [])].map(({ name }) => String(name));
    const [action, subject] = ['action', 'for'].map((name) => query.value.get(name) ?? '');
    const edited = action === 'change' && targets.find(({ name }) => name === subject);
    const newType = chosenType(targetTypes());
    const test = (name: string) => void runChange(`${t('test')} · ${name}`, call(TEST, { name }));

    return (
        <Section
            thing="target"
            title={t('targets')}
            api="/cluster/notifications/targets"
            id="name"
            chooser={!newType && <TypeCards groups={targetTypes()} />}
            addIntro={newType && <ChosenType type={newType} />}
            add={newType ? newTargetForm(newType, taken) : { method: `POST ${ENDPOINTS}/smtp` }}
            edit={() => false}
            panel={edited && <EditTarget row={edited} />}
            link={({ name }) => `/notifications?action=change&for=${name}`}
            columns={[
                'name',
                { title: t('type'), cell: ({ type }) => t.known(String(type)), minor: true },
                targetState(sendHere(rules, taken)),
                'comment',
                {
                    title: t('test'),
                    cell: ({ name }) => (
                        <Button refusal={lacks(TEST)} onClick={() => test(String(name))}>
                            {t('test')}
                        </Button>
                    ),
                    minor: true,
                },
            ]}
            actions={[
                sendHere(rules, taken),
                {
                    name: 'test',
                    icon: 'check',
                    label: t('test'),
                    refusal: lacks(TEST),
                    run: ({ name }) => test(String(name)),
                },
            ]}
            remove={(row) => row.origin !== 'builtin' && removalOf(row, rules ?? [])}
        />
    );
}

function describeFieldRule(text: string): string {
    const rule = parseFieldRule(text);
    if (!rule) return text;
    if (rule.field === 'type' && !rule.isPattern)
        return t('eventIs', { values: rule.values.map(nameOfEvent).join(', ') });
    const field = t.has(`field ${rule.field}`) ? t.known(`field ${rule.field}`) : rule.field;
    return t(rule.isPattern ? 'fieldMatches' : 'fieldIs', { field, values: rule.values.join(', ') });
}

/** Shows "mon..fri 9-17" with the names of the days. 1 January 2024 was a Monday. */
function describeSpan(span: string): string {
    const name = (day: string) =>
        new Date(2024, 0, 1 + DAYS.indexOf(day.toLowerCase())).toLocaleDateString(language.value, {
            weekday: 'long',
        });
    return span
        .replace(new RegExp(`\\b(${DAYS.join('|')})\\b`, 'gi'), name)
        .replace(/\.\.|-/g, '–')
        .replaceAll(',', ', ');
}

function Conditions({ row }: { row: Row }) {
    const listOf = (name: string) => (row[name] as string[]) ?? [];
    const rules = [
        ...listOf('match-severity').map((list) =>
            t('severityIs', { values: splitList(list).map(t.known).join(', ') }),
        ),
        ...listOf('match-field').map(describeFieldRule),
        ...listOf('match-calendar').map((span) => t('timeIs', { span: describeSpan(span) })),
    ];
    const joined = rules.map((rule, index) =>
        index > 0 ? `${t(row.mode === 'any' ? 'or' : 'and')} ${rule}` : rule,
    );
    const [first = t('everything'), ...others] = joined;
    const lines = [row['invert-match'] ? t('except', { rules: first }) : first, ...others];
    return (
        <>
            {lines.map((line) => (
                <div key={line}>{line}</div>
            ))}
        </>
    );
}

function Matchers() {
    const form = matcherForm((useFresh('targets', readTargets).data ?? []).map(({ name = '' }) => name));
    return (
        <Section
            thing="rule"
            title={t('matchers')}
            api="/cluster/notifications/matchers"
            id="name"
            add={form}
            edit={(row) => ({ ...form, current: valuesOf(row) })}
            remove={({ origin }) => origin !== 'builtin' && {}}
            columns={[
                'name',
                { title: t('takes'), cell: (row) => <Conditions row={row} /> },
                {
                    title: t('targets'),
                    cell: ({ target }) => ((target as string[]) ?? []).join(', '),
                    minor: true,
                },
                { ...stateColumn(), minor: true },
            ]}
        />
    );
}

export default function Notifications({ params: { tab } }: PlaceProps) {
    const tabs = [
        { name: 'targets', title: t('targets'), view: Targets },
        { name: 'matchers', title: t('matchers'), view: Matchers },
    ];
    return (
        <Subtabs label={t('targets')} base="/notifications" tabs={tabs} current={tab} row={SettingsTabs} />
    );
}
