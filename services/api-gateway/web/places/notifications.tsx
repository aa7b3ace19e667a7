// The notification targets and matchers of the cluster, and what became of the messages.
import { call, request } from '../app/api';
import { resourcesOf } from '../app/resources';
import { lacks } from '../app/rights';
import { query } from '../app/router';
import { runChange, useFresh, type Row } from '../forms/data';
import { FormPanel } from '../forms/form';
import { closePanel, openPanel } from '../forms/panel';
import { Section } from '../forms/section';
import { Subtabs } from '../forms/subtabs';
import { Button } from '../ui/button';
import { Menu } from '../ui/menu';
import { Note } from '../ui/note';
import { Loaded, Table, type Column } from '../ui/parts';
import { formatTime } from '../words/format';
import { t as forms } from '../texts/forms';
import { t } from '../texts/notifications';
import {
    matcherForm,
    newTargetForm,
    ruleFor,
    ruleName,
    TARGET_TYPES,
    targetForm,
    valuesOf,
} from './notification-forms';
import type { PlaceProps } from './places';
import { SettingsTabs } from './settings-tabs';

const ENDPOINTS = '/cluster/notifications/endpoints';
const NEEDS: [string, string] = ['/mapping/notifications', 'Mapping.Modify'];
const STATE_TONES: Record<string, string> = { sent: 'ok', waiting: 'warn', dropped: 'bad' };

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
                    method={`PUT ${path}`}
                    fixed={fixed}
                    {...targetForm(String(type), valuesOf(found))}
                    onClose={closePanel}
                />
            )}
        </Loaded>
    );
}

/** `rules` is undefined until they are read. */
function targetState(rules: Row[] | undefined, taken: string[]): Column<Row> {
    const plain = stateColumn();
    const cell = (row: Row) => {
        const name = String(row.name);
        if (row.disable || !rules || rules.some((rule) => !rule.disable && targetsOf(rule).includes(name)))
            return plain.cell(row);
        const { method, params } = ruleFor(name, taken);
        const add = () => void runChange(`${t('sendHere')} · ${name}`, request(method, params));
        return (
            <div class="row">
                <span class="warn">{t('noRule')}</span>
                <Button refusal={lacks(...NEEDS)} onClick={add}>
                    {t('sendHere')}
                </Button>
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
    const newType = action === 'new' && TARGET_TYPES.find((type) => type === subject);
    const test = (name: string) =>
        void runChange(
            `${t('test')} · ${name}`,
            call('POST /cluster/notifications/targets/{name}/test', { name }),
        );
    const panel = newType ? (
        <FormPanel
            title={t(newType)}
            verb={t('add')}
            method={`POST ${ENDPOINTS}/${newType}`}
            {...newTargetForm(newType, taken)}
            onClose={closePanel}
        />
    ) : (
        edited && <EditTarget row={edited} />
    );
    return (
        <Section
            title={t('targets')}
            api="/cluster/notifications/targets"
            id="name"
            needs={NEEDS}
            add={false}
            edit={() => false}
            panel={panel}
            link={({ name }) => `/notifications?action=change&for=${name}`}
            columns={[
                'name',
                { title: t('type'), cell: ({ type }) => t.known(String(type)) },
                targetState(rules, taken),
                'comment',
                {
                    title: t('test'),
                    cell: ({ name }) => <Button onClick={() => test(String(name))}>{t('test')}</Button>,
                },
            ]}
            remove={(row) => row.origin !== 'builtin' && removalOf(row, rules ?? [])}
        >
            <Menu
                label={t('addTarget')}
                kind="plain"
                text
                items={() =>
                    TARGET_TYPES.map((type) => ({
                        icon: 'plus',
                        label: t(type),
                        refusal: lacks(...NEEDS),
                        run: () => openPanel({ action: 'new', for: type }),
                    }))
                }
            />
        </Section>
    );
}

function describeRules(row: Row): string {
    const rules = ['match-severity', 'match-field', 'match-calendar'].flatMap(
        (name) => (row[name] as string[]) ?? [],
    );
    const text = rules.join(` ${t(row.mode === 'any' ? 'or' : 'and')} `) || t('everything');
    return row['invert-match'] ? t('except', { rules: text }) : text;
}

function Matchers() {
    const form = matcherForm((useFresh('targets', readTargets).data ?? []).map(({ name = '' }) => name));
    return (
        <Section
            title={t('matchers')}
            api="/cluster/notifications/matchers"
            id="name"
            needs={NEEDS}
            add={form}
            edit={(row) => ({ ...form, current: valuesOf(row) })}
            remove={({ origin }) => origin !== 'builtin' && {}}
            columns={[
                'name',
                { title: t('takes'), cell: describeRules },
                { title: t('targets'), cell: ({ target }) => ((target as string[]) ?? []).join(', ') },
                stateColumn(),
            ]}
        />
    );
}

/** A node that does not answer must not hide the others. */
async function readDeliveries() {
    const nodes = resourcesOf('node').map(({ node }) => node);
    const lists = await Promise.all(
        nodes.map((node) => call('GET /nodes/{node}/notifications', { node }).catch(() => undefined)),
    );
    const rows = nodes.flatMap((node, index) => (lists[index] ?? []).map((row) => ({ ...row, node })));
    return {
        rows: rows.sort((a, b) => (b.time ?? 0) - (a.time ?? 0)).slice(0, 200),
        silent: nodes.filter((_, index) => !lists[index]),
    };
}

function Deliveries() {
    const all = useFresh(`deliveries ${resourcesOf('node').length}`, readDeliveries, 5000);
    const stuck = [
        ...new Set(
            all.data?.rows.filter(({ state, error }) => state === 'waiting' && error).map(({ node }) => node),
        ),
    ];
    const retry = () =>
        stuck.forEach(
            (node) =>
                void runChange(
                    `${t('retry')} · ${node}`,
                    call('POST /nodes/{node}/notifications/retry', { node }),
                ),
        );
    return (
        <div class="page">
            {stuck.length > 0 && (
                <Note text={t('stuck')} cure={{ label: t('retry'), run: retry, refusal: lacks(...NEEDS) }} />
            )}
            <Loaded from={all}>
                {({ rows, silent }) => (
                    <div class="card section-list">
                        {silent.length > 0 && <Note text={t('silent', { nodes: silent.join(', ') })} />}
                        <Table
                            label={t('deliveries')}
                            rows={rows}
                            empty={t('noDeliveries')}
                            columns={[
                                { title: t('time'), cell: ({ time = 0 }) => formatTime(time) },
                                { title: t('title'), cell: ({ title }) => title },
                                { title: t('node'), cell: ({ node }) => node, minor: true },
                                { title: t('target'), cell: ({ target }) => target },
                                {
                                    title: t('state'),
                                    cell: ({ state = '', error }) => (
                                        <span class={STATE_TONES[state]}>
                                            {[t.known(state), error].filter(Boolean).join(': ')}
                                        </span>
                                    ),
                                },
                            ]}
                        />
                    </div>
                )}
            </Loaded>
        </div>
    );
}

export default function Notifications({ params: { tab } }: PlaceProps) {
    const tabs = [
        { name: 'targets', title: t('targets'), view: Targets },
        { name: 'matchers', title: t('matchers'), view: Matchers },
        { name: 'deliveries', title: t('deliveries'), view: Deliveries },
    ];
    return (
        <>
            <SettingsTabs current="/notifications" />
            <Subtabs label={t('targets')} base="/notifications" tabs={tabs} current={tab} />
        </>
    );
}
