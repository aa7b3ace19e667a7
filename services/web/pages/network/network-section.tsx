// A list of entries of the software-defined network. Its changes wait until the user applies them.
import { request } from '../../app/api';
import type { Values } from '../../core/schema';
import { nameOfEntry, valuesOfEntry, type Kind } from '../../core/network/sdn';
import type { Row } from '../../forms/data';
import { schemaOf } from '../../forms/schema';
import { Section, type SectionProps } from '../../forms/section';
import type { FormSpec } from '../../forms/use-form';
import type { Column } from '../../ui/parts';
import { t } from '../../texts/network';
import { readEntries } from './network-data';

type Design = Partial<FormSpec>;

interface Props extends Pick<
    SectionProps,
    'thing' | 'title' | 'api' | 'params' | 'back' | 'empty' | 'actions' | 'children'
> {
    kind: Kind;
    /** The path of one entry. The entry has a value for each of its parameters. */
    item: string;
    /** The first column gets the mark of a pending change. */
    columns: Column<Values>[];
    filter?: (entry: Values) => boolean;
    /** The zone of a new entry. */
    zone?: string;
    /** Designs the form for an entry, or for a new one. */
    form: (entry?: Values) => Design;
    addTitle: string;
}

export function ChangeMark({ state }: { state?: string }) {
    return state ? <span class={`tag change-${state}`}>{t.known(state)}</span> : null;
}

/** Returns the inputs of a method as required ones, for `extra`. The API needs them only for some types. */
export function requiredInputs(method: string, names: string[]): Design['extra'] {
    return Object.fromEntries(
        names.map((name) => [name, { ...schemaOf(method).fields[name], required: true }]),
    );
}

export function PendingSection({ kind, item, columns, filter, zone, form, addTitle, ...section }: Props) {
    const addressOf = (entry: Row) =>
        Object.fromEntries([...item.matchAll(/\{(.+?)\}/g)].map(([, name]) => [name, String(entry[name])]));
    const withoutLock = (design: Design) => ({ ...design, hide: ['lock-token', ...(design.hide ?? [])] });
    const [first, ...others] = columns;
    const marked = (entry: Values) => (
        <>
            {first.cell(entry)} <ChangeMark state={entry.state} />
        </>
    );
    const read = async () =>
        (await readEntries(kind))
            .filter(filter ?? Boolean)
            .map((entry) => ({ ...entry, key: nameOfEntry(kind, entry) }));
    return (
        <Section
            {...section}
            id="key"
            item={item}
            read={read}
            columns={[{ ...first, cell: marked }, ...others] as Column<Row>[]}
            facts={(entry) => ({ zone, ...entry })}
            add={{ title: addTitle, ...withoutLock(form()) }}
            edit={(row) =>
                row.state !== 'deleted' && {
                    fixed: addressOf(row),
                    reread: async () => valuesOfEntry(await request<Row>(`GET ${item}`, addressOf(row))),
                    ...withoutLock(form(row as Values)),
                }
            }
            remove={(row) =>
                row.state !== 'deleted' && {
                    text: t('deletionWaits'),
                    lost: [],
                    call: () => request(`DELETE ${item}`, addressOf(row)),
                }
            }
        />
    );
}
