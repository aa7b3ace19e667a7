// A collection of the API as a list with a side panel. Its forms follow from the schema.
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { request } from '../app/api';
import { lacks } from '../app/rights';
import { query, setQuery } from '../app/router';
import { useLoad } from '../app/use-api';
import type { Params } from '../core/request';
import { toText, toValues } from '../core/schema';
import type { Method } from '../gen/api';
import { t as things } from '../texts/things';
import { Button } from '../ui/button';
import { ask, type Question } from '../ui/dialog';
import type { IconName } from '../ui/icon';
import { Menu, type MenuItem } from '../ui/menu';
import { Note } from '../ui/note';
import { Empty, Loaded, Table, type Column } from '../ui/parts';
import { t as common } from '../texts/common';
import { t } from '../texts/forms';
import { formatValue } from './answer';
import { changesAction } from './changes-action';
import { runChange, useFresh, type Row } from './data';
import { Form, FormPanel } from './form';
import { closePanel, openPanel, Panel, Split } from './panel';
import { hasForm, labelOf, schemaOf } from './schema';
import type { FormSpec } from './use-form';

const PAGE_ROWS = 200;

/** An entry in the menu of a row. It opens a form or any other view in the side panel. */
export interface RowAction {
    name: string;
    icon: IconName;
    label: string;
    applies?: (row: Row) => boolean;
    /** A warning above the form. */
    note?: string;
    form?: (row: Row) => Omit<FormSpec, 'title'>;
    view?: (row: Row) => ComponentChildren;
    /** The view takes the whole width, in place of the list. */
    wide?: boolean;
    /** Runs at once, in place of a panel. */
    run?: (row: Row) => void;
    /** Why the user may not run it, or see its view. An action with a form takes that from the form's method. */
    refusal?: string | ((row: Row) => string | undefined);
}

/** The controls of a row, for a layout of your own. */
export interface RowControls {
    menu: (row: Row) => ComponentChildren;
    /** The action with this name as a button, if it applies. */
    button: (row: Row, name: string) => ComponentChildren;
}

/** The area "things" of the catalogue has the texts THINGNone, and for a list with a form THINGNew and THINGAdded. */
export type Thing = ThingOf<Parameters<typeof things>[0]>;
type ThingOf<Key> = Key extends `${infer Name}None` ? Name : never;

interface Removal extends Partial<Question> {
    call?: () => Promise<unknown>;
    /** The method and the parameters of `call`, if that is not the DELETE of the entry. */
    calls?: [Method, Params];
    /** Labels a box that sends the parameter `force`. */
    force?: string;
    /** The method has a preview, which fills the question. */
    previewed?: boolean;
}

export interface SectionProps {
    /** What the list holds. It names the empty list, the form for a new entry, and its notice. */
    thing?: Thing;
    title: string;
    /** The path of the collection, such as "/cluster/ha/rules". */
    api: string;
    /** The column that identifies a row. */
    id: string;
    /** The path of one entry; by default api/{id}. */
    item?: string;
    /** The parameters in the path of the collection. */
    params?: Record<string, string | number>;
    /** Replaces the GET of the collection. */
    read?: () => Promise<Row[]>;
    /** Reads the rows this often, for a state that changes without an event. */
    everyMs?: number;
    /** Shown above the list. */
    intro?: ComponentChildren;
    /** The order of the rows; by default that of their ids. */
    order?: (a: Row, b: Row) => number;
    /** Names of fields, or columns of your own. The first opens the entry. */
    columns: (string | Column<Row>)[];
    /** Draws the rows in place of the table. */
    layout?: (rows: Row[], controls: RowControls) => ComponentChildren;
    /** The layout also draws a list without rows. */
    drawsEmpty?: boolean;
    /** The name of a row in headings and questions; by default its id. */
    nameOf?: (row: Row) => string;
    /** The name of a row in the label of its menu; by default its id. */
    menuName?: (row: Row) => string;
    /** Why a row cannot be edited or deleted, apart from the permissions of these methods. */
    refusal?: (row: Row) => string | undefined;
    /** The inputs to show first. */
    first?: string[];
    /** What the permissions of the methods depend on beyond their parameters. Adding has no row. */
    facts?: (row: Row) => Params;
    /** Why no entry can be added, apart from the permission of the method. */
    addRefusal?: string;
    /** The list above this one. The section then shows a link to it, and its own title. */
    back?: { href: string; label: string };
    /** Says what would be in an empty list. */
    empty?: string;
    /** Changes the form for a new entry; false leaves it out. */
    add?: Partial<FormSpec> | false;
    /** Lets the user choose a type first. While it is set, it takes the place of the form for a new entry. */
    chooser?: ComponentChildren;
    /** Shown above the inputs of the form for a new entry. */
    addIntro?: ComponentChildren;
    /** Changes the form that edits an entry; false leaves it out. */
    edit?: (row: Row) => Partial<FormSpec> | false;
    /** Says what a deletion loses and keeps, and may replace its call; false leaves it out. */
    remove?: (row: Row) => Removal | false;
    actions?: RowAction[];
    /** The address that the first column leads to, instead of the panel. */
    link?: (row: Row) => string;
    /** More buttons above the list. */
    children?: ComponentChildren;
    /** The panel of one of these buttons. */
    panel?: ComponentChildren;
}

const itemOf = (section: SectionProps) => section.item ?? `${section.api}/{${section.id}}`;
const actionsOf = (section: SectionProps) => [...(section.actions ?? []), ...changesAction(section)];
const idOf = (section: SectionProps, row: Row) => toText(row[section.id]);
const nameOf = (section: SectionProps, row: Row) => section.nameOf?.(row) ?? idOf(section, row);
const lacksFor = (section: SectionProps, row: Row, method: string, params?: Params) =>
    lacks(method as Method, { ...params, ...section.facts?.(row) });
const editRefusal = (section: SectionProps, row: Row, form: FormSpec) =>
    lacksFor(section, row, form.method, form.fixed) ?? section.refusal?.(row);

/** The last parameter in the path of an entry takes its id. */
const idParameter = (section: SectionProps) => /\{([^}]+)\}$/.exec(itemOf(section))?.[1] ?? section.id;

/** Returns the parameters that name an entry. */
function addressOf(section: SectionProps, row: Row): Record<string, string | number> {
    return { ...section.params, [idParameter(section)]: idOf(section, row) };
}

function textOf({ thing }: SectionProps, kind: 'None' | 'New' | 'Added', name = ''): string | undefined {
    const key = `${thing}${kind}`;
    return things.has(key) ? things(key as Parameters<typeof things>[0], { name }) : undefined;
}

function addForm(section: SectionProps): FormSpec | undefined {
    const { add, params, first } = section;
    if (add === false) return undefined;
    const method = add?.method ?? [`POST ${section.api}`, `POST ${itemOf(section)}`].find(hasForm);
    if (!method || !hasForm(method)) return undefined;
    return {
        title: textOf(section, 'New') ?? section.title,
        done: (sent) => textOf(section, 'Added', sent[idParameter(section)] ?? sent[section.id] ?? sent.name),
        verb: common('add'),
        fixed: params,
        first,
        ...add,
        method,
    };
}

function editForm(section: SectionProps, row: Row): FormSpec | undefined {
    const own = section.edit?.(row);
    const method = (own && own.method) || `PUT ${itemOf(section)}`;
    if (own === false || !hasForm(method)) return undefined;
    const address = addressOf(section, row);
    const get = `GET ${itemOf(section)}`;
    const reread = async () => (hasForm(get) ? { ...row, ...(await request<Row>(get, address)) } : row);
    const type = schemaOf(method).fields.type?.required ? { type: toText(row.type) } : undefined;
    const fixed = { ...address, ...type };
    const title = nameOf(section, row);
    return {
        title,
        done: () => t('saved', { name: title }),
        first: section.first,
        fixed,
        reread,
        ...own,
        method,
    };
}

function EditPanel({ form }: { form: FormSpec }) {
    const entry = useLoad('entry', async () => toValues((await form.reread?.()) ?? {}));
    return (
        <Panel title={form.title} onClose={closePanel}>
            <Loaded from={entry}>
                {(current) => <Form current={current} {...form} onClose={closePanel} />}
            </Loaded>
        </Panel>
    );
}

function removeItem(section: SectionProps, row: Row): MenuItem[] {
    const own = section.remove?.(row);
    const method = `DELETE ${itemOf(section)}`;
    if (own === false || !(own?.call || hasForm(method))) return [];
    const calls: [string, Params] = own?.calls ?? [method, addressOf(section, row)];
    const name = nameOf(section, row);
    const run = async () => {
        const question = {
            title: t('deleteQuestion', { name }),
            verb: common('delete'),
            lost: [t('itsSettings')],
            fields: own?.force && (
                <label class="check">
                    <input type="checkbox" name="force" /> {own.force}
                </label>
            ),
        };
        const options = own?.force ? [{ name: 'force', label: own.force }] : [];
        const preview =
            own?.previewed &&
            (await import('../ui/preview')).previewedRequest(method, addressOf(section, row), name, options);
        const answer = await ask({ ...question, ...own, ...preview });
        if (!answer) return;
        const force = answer.has('force') ? { force: true } : {};
        const digest = { 'preview-digest': answer.get('preview-digest') ?? undefined };
        closePanel();
        const answered =
            own?.call?.() ?? request(method, { ...addressOf(section, row), ...force, ...digest });
        const done = own?.verb ? undefined : t('deleted', { name });
        await runChange(`${own?.verb ?? common('delete')} · ${name}`, answered, undefined, done);
    };
    return [
        {
            icon: 'trash',
            label: own?.verb ?? common('delete'),
            destroys: true,
            refusal: lacksFor(section, row, ...calls) ?? section.refusal?.(row),
            run,
        },
    ];
}

function itemOfAction(section: SectionProps, action: RowAction, row: Row): MenuItem {
    const { name, icon, label } = action;
    const form = action.form?.(row);
    const own = typeof action.refusal === 'function' ? action.refusal(row) : action.refusal;
    const refusal = (form && lacksFor(section, row, form.method, form.fixed)) ?? own;
    const run = () => (action.run ? action.run(row) : openPanel({ action: name, for: idOf(section, row) }));
    return { icon, label, refusal, run };
}

const fittingActions = (section: SectionProps, row: Row) =>
    actionsOf(section).filter((action) => action.applies?.(row) ?? true);

/** It is cheaper than menuOf(), which builds the form of each action. */
function hasMenu(section: SectionProps, row: Row): boolean {
    return (
        fittingActions(section, row).length > 0 ||
        !!editForm(section, row) ||
        removeItem(section, row).length > 0
    );
}

function menuOf(section: SectionProps, row: Row): MenuItem[] {
    const form = editForm(section, row);
    const run = () => openPanel({ edit: idOf(section, row) });
    const edit: MenuItem[] = form
        ? [{ icon: 'edit', label: common('edit'), refusal: editRefusal(section, row, form), run }]
        : [];
    const actions = fittingActions(section, row).map((action) => itemOfAction(section, action, row));
    return [...edit, ...actions, ...removeItem(section, row)];
}

function controlsOf(section: SectionProps): RowControls {
    return {
        menu: (row) =>
            hasMenu(section, row) && (
                <Menu
                    label={t('actionsFor', { name: section.menuName?.(row) ?? idOf(section, row) })}
                    items={() => menuOf(section, row)}
                />
            ),
        button: (row, name) => {
            const action = section.actions?.find((one) => one.name === name && (one.applies?.(row) ?? true));
            const item = action && itemOfAction(section, action, row);
            return (
                item && (
                    <Button refusal={item.refusal} onClick={item.run}>
                        {item.label}
                    </Button>
                )
            );
        },
    };
}

function columnsOf(section: SectionProps, rows: Row[]): Column<Row>[] {
    const [first, ...others] = section.columns.map((column, index): Column<Row> => {
        if (typeof column !== 'string') return column;
        return { title: labelOf(column), cell: (row) => formatValue(column, row[column]), minor: index > 1 };
    });
    const name = (row: Row) => {
        const text = <span class="row-name">{first.cell(row)}</span>;
        if (section.link) return <a href={section.link(row)}>{text}</a>;
        const form = editForm(section, row);
        if (!form || editRefusal(section, row, form)) return text;
        return (
            <button type="button" class="link" onClick={() => openPanel({ edit: idOf(section, row) })}>
                {text}
            </button>
        );
    };
    const menus = rows.some((row) => hasMenu(section, row))
        ? [{ title: common('actions'), cell: controlsOf(section).menu }]
        : [];
    return [{ ...first, cell: name }, ...others, ...menus];
}

function panelOf(section: SectionProps, rows: Row[]): ComponentChildren {
    const params = query.value;
    const adding = params.has('add') && addForm(section);
    if (adding && section.chooser)
        return (
            <Panel title={adding.title} wide onClose={closePanel}>
                {section.chooser}
            </Panel>
        );
    if (adding)
        return (
            <FormPanel {...adding} onClose={closePanel}>
                {section.addIntro}
            </FormPanel>
        );
    const row = rows.find((other) => idOf(section, other) === (params.get('edit') ?? params.get('for')));
    const editing = row && params.has('edit') && editForm(section, row);
    if (editing) return <EditPanel key={idOf(section, row)} form={editing} />;
    const action = actionsOf(section).find(({ name }) => name === params.get('action'));
    if (!row || !action) return section.panel;
    const title = `${action.label} · ${nameOf(section, row)}`;
    if (action.form) {
        return (
            <FormPanel title={title} verb={action.label} {...action.form(row)} onClose={closePanel}>
                {action.note && <Note text={action.note} />}
            </FormPanel>
        );
    }
    return (
        <Panel key={idOf(section, row) + action.name} title={title} wide={action.wide} onClose={closePanel}>
            {action.view?.(row)}
        </Panel>
    );
}

const showsEmpty = (section: SectionProps, rows?: Row[]) =>
    rows?.length === 0 && (!section.layout || Boolean(section.empty));

function AddButton({ section }: { section: SectionProps }) {
    const form = addForm(section);
    if (!form) return null;
    return (
        <Button
            kind="main"
            icon="plus"
            refusal={lacksFor(section, {}, form.method, form.fixed) ?? section.addRefusal}
            onClick={() => openPanel({ add: '1' })}
        >
            {common('add')}
        </Button>
    );
}

function List({ section, rows }: { section: SectionProps; rows: Row[] }) {
    const [limit, setLimit] = useState(PAGE_ROWS);
    const filter = (query.value.get('q') ?? '').toLowerCase();
    const order = new Intl.Collator('en', { numeric: true });
    const found = rows
        .filter((row) => Object.values(row).some((value) => toText(value).toLowerCase().includes(filter)))
        .sort(section.order ?? ((a, b) => order.compare(idOf(section, a), idOf(section, b))));
    if (showsEmpty(section, rows))
        return (
            <Empty title={textOf(section, 'None') ?? t('noEntries')} text={section.empty}>
                <AddButton section={section} />
            </Empty>
        );
    if (section.layout)
        return (
            <>
                {found.length > 0 || (rows.length === 0 && section.drawsEmpty) ? (
                    section.layout(found, controlsOf(section))
                ) : (
                    <Empty title={t('noMatch')} />
                )}
            </>
        );
    const shown = found.slice(0, limit);
    return (
        <div class="card section-list">
            <Table
                label={section.title}
                columns={columnsOf(section, shown)}
                rows={shown}
                empty={t('noMatch')}
            />
            {found.length > limit && (
                <Button onClick={() => setLimit(limit + PAGE_ROWS)}>
                    {t('showMore', { count: found.length - limit })}
                </Button>
            )}
        </div>
    );
}

/** Sets the parameter q of the address, and pushes the buttons of its row to the right. */
export function Filter() {
    return (
        <>
            <input
                type="search"
                class="section-filter"
                aria-label={t('filter')}
                placeholder={t('filter')}
                value={query.value.get('q') ?? ''}
                onInput={(event) => setQuery({ q: event.currentTarget.value })}
            />
            <span class="grow" />
        </>
    );
}

export function Section(section: SectionProps) {
    const { api, params, read, back, children } = section;
    const rows = useFresh(
        JSON.stringify([api, params]),
        read ?? (() => request<Row[]>(`GET ${api}`, params)),
        section.everyMs,
    );
    const isEmpty = showsEmpty(section, rows.data);
    return (
        <Split panel={panelOf(section, rows.data ?? [])}>
            <div class="page">
                {back && (
                    <h2>
                        <a class="underlined" href={back.href}>
                            {back.label}
                        </a>{' '}
                        › {section.title}
                    </h2>
                )}
                {section.intro}
                <div class="row section-tools">
                    {!isEmpty && <Filter />}
                    {children}
                    {!isEmpty && <AddButton section={section} />}
                </div>
                <Loaded from={rows}>{(data) => <List section={section} rows={data} />}</Loaded>
            </div>
        </Split>
    );
}
