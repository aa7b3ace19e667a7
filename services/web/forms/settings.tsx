// The settings of one thing as a table. Each opens its own small form in the side panel.
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { lacks } from '../app/rights';
import { query } from '../app/router';
import { searchOptions } from '../core/choice';
import { SOME } from '../core/rights';
import { fieldOf, type Values } from '../core/schema';
import type { Method } from '../gen/api';
import { Button } from '../ui/button';
import { Table, type Column } from '../ui/parts';
import { t as common } from '../texts/common';
import { t } from '../texts/forms';
import type { Row } from './data';
import { describeValue } from './describe';
import { FormPanel } from './form';
import { closePanel, openPanel, Split } from './panel';
import { helpOf, labelOf, schemaOf } from './schema';
import type { FormSpec } from './use-form';

export interface SettingsProps {
    title: string;
    /** The method that changes the settings, and the parameters of its path. */
    method: string;
    fixed?: FormSpec['fixed'];
    names: string[];
    /** With it, the other settings are under "Advanced" while they are not set. */
    first?: string[];
    values: Values;
    reread: () => Promise<Row>;
    /** For each setting that waits for a restart, the value that is still in effect. */
    pending?: Values;
    revert?: (name: string) => void;
    /** What the permission of the method depends on beyond its parameters. */
    facts?: Values;
    /** Changes the form of a setting. */
    form?: (name: string) => Partial<FormSpec>;
    /** Replaces the words for a value. */
    describe?: (name: string, value: string) => string | false;
    /** Shown above the table. */
    children?: ComponentChildren;
    /** Shown while no setting is being edited. */
    panel?: ComponentChildren;
}

const MADE_BY_ATOLL = ['smbios1', 'vmgenid', 'pci-layout', 'hardware-version'];

const fieldIn = ({ method }: SettingsProps, name: string) => fieldOf(schemaOf(method).fields, name);
const isEditable = (props: SettingsProps, name: string) =>
    !(fieldIn(props, name) ?? { unbuilt: true }).unbuilt;
const refusalOf = ({ method, fixed, facts }: SettingsProps, name: string) =>
    lacks(method as Method, { ...fixed, ...facts, [name]: SOME });

function Value({ of: props, name }: { of: SettingsProps; name: string }) {
    const words = (value = '') =>
        props.describe?.(name, value) || describeValue(name, fieldIn(props, name), value);
    const active = props.pending?.[name];
    const value = active ?? props.values[name];
    return (
        <div class="setting-value">
            <span class={value ? undefined : 'muted'}>{words(value)}</span>
            {active !== undefined && (
                <div class="row">
                    <span class="setting-pending">{t('pending', { value: words(props.values[name]) })}</span>
                    <Button
                        icon="restart"
                        refusal={refusalOf(props, name)}
                        onClick={() => props.revert?.(name)}
                    >
                        {t('revert')}
                    </Button>
                </div>
            )}
        </div>
    );
}

function columnsOf(props: SettingsProps, advanced: boolean): Column<string>[] {
    const label = (name: string) => (
        <>
            {refusalOf(props, name) || !isEditable(props, name) ? (
                labelOf(name)
            ) : (
                <button type="button" class="link" onClick={() => openPanel({ edit: name })}>
                    {labelOf(name)}
                </button>
            )}
            {advanced && labelOf(name) !== name && <code class="muted desktop"> {name}</code>}
        </>
    );
    const edit = (name: string) =>
        isEditable(props, name) && (
            <Button
                kind="bare"
                icon="edit"
                label={`${common('edit')} ${labelOf(name)}`}
                refusal={refusalOf(props, name)}
                onClick={() => openPanel({ edit: name })}
            />
        );
    return [
        { title: t('setting'), cell: label },
        { title: t('value'), cell: (name) => <Value of={props} name={name} /> },
        { title: common('edit'), cell: edit },
    ];
}

function RareSettings({ of: props, names }: { of: SettingsProps; names: string[] }) {
    const [filter, setFilter] = useState('');
    const options = names.map((name) => {
        const field = fieldIn(props, name);
        return { value: name, label: labelOf(name), detail: field && helpOf(field) };
    });
    const title = t('advanced', { count: names.length });
    return (
        <details class="card form-more settings-list section-list settings-rare">
            <summary>{title}</summary>
            <input
                type="search"
                class="filter"
                aria-label={t('findOption')}
                placeholder={t('findOption')}
                onInput={(event) => setFilter(event.currentTarget.value)}
            />
            <Table
                label={title}
                columns={columnsOf(props, true)}
                rows={searchOptions(options, filter).map(({ value }) => value)}
                empty={t('noMatch')}
            />
        </details>
    );
}

export function Settings(props: SettingsProps) {
    const { title, method, fixed, names, first = names, values, reread, pending = {} } = props;
    const isMain = (name: string) =>
        first.includes(name) || name in pending || (Boolean(values[name]) && !MADE_BY_ATOLL.includes(name));
    const rare = names.filter((name) => !isMain(name));
    const editing = query.value.get('edit') ?? '';
    const form = {
        method,
        fixed,
        reread,
        title: labelOf(editing),
        only: [editing],
        current: values,
        done: () => t('saved', { name: labelOf(editing) }),
    };
    const panel = names.includes(editing) && isEditable(props, editing) && (
        <FormPanel {...form} {...props.form?.(editing)} onClose={closePanel} />
    );
    return (
        <Split panel={panel || props.panel}>
            <div class="page">
                {props.children}
                <div class="card section-list settings-list">
                    <Table label={title} columns={columnsOf(props, false)} rows={names.filter(isMain)} />
                </div>
                {rare.length > 0 && <RareSettings of={props} names={rare} />}
            </div>
        </Split>
    );
}
