// The state of a zone, vnet or fabric on the nodes.
import { useState } from 'preact/hooks';
import { useApi } from '../../app/use-api';
import type { Params } from '../../core/request';
import { toText } from '../../core/schema';
import type { Row } from '../../forms/data';
import { Input } from '../../forms/input';
import { LongList } from '../../forms/long-list';
import { Icon, Spinner } from '../../ui/icon';
import { Loaded, Table } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { t } from '../../texts/network';

export const LIVE_MS = 5000;
const ROWS_SHOWN = 50;

export interface StateTable {
    title: string;
    /** The path below /nodes/{node}/sdn. */
    path: string;
    /** The titles by the names of the fields. */
    columns: Record<string, string>;
}

/** `status` is available, pending or error. */
export function Status({ status, message }: { status: string; message?: string }) {
    const tone = { available: 'ok', pending: 'muted' }[status] ?? 'bad';
    return (
        <span class={`net-status ${tone}`}>
            {status === 'pending' ? <Spinner /> : <Icon name={tone === 'ok' ? 'check' : 'warning'} />}
            {message || t.known(status)}
        </span>
    );
}

function cellOf(row: Row, name: string) {
    if (name === 'statusmsg') return <Status status={toText(row.status)} message={toText(row.statusmsg)} />;
    return [row[name]].flat().map(toText).join(', ');
}

const failedFirst = (a: Row, b: Row) => Number(b.status === 'error') - Number(a.status === 'error');

function LiveTable({ table: { title, path, columns }, params }: { table: StateTable; params: Params }) {
    const shown = Object.entries(columns).map(([name, heading]) => ({
        title: heading,
        cell: (row: Row) => cellOf(row, name),
    }));
    return (
        <>
            <h3>{title}</h3>
            <Loaded from={useApi<Row[]>(`GET /nodes/{node}/sdn/${path}`, params, LIVE_MS)}>
                {(all) => (
                    <LongList items={all.toSorted(failedFirst)} first={ROWS_SHOWN}>
                        {(rows) => <Table label={title} columns={shown} rows={rows} empty={t('nothing')} />}
                    </LongList>
                )}
            </Loaded>
        </>
    );
}

/** Shows the tables of one of the nodes, and lets the user choose it. */
export function NodeState({
    nodes,
    tables,
    params,
}: {
    nodes: string[];
    tables: StateTable[];
    params: Params;
}) {
    const [chosen, choose] = useState('');
    const node = nodes.includes(chosen) ? chosen : nodes[0];
    if (!node) return <p class="muted">{t('noOnlineNode')}</p>;
    return (
        <div class="stack">
            {nodes.length > 1 && (
                <Input
                    name="node"
                    label={common('node')}
                    field={{ type: 'string', required: true }}
                    value={node}
                    choices={nodes}
                    onChange={choose}
                />
            )}
            {tables.map((table) => (
                <LiveTable key={table.path} table={table} params={{ ...params, node }} />
            ))}
        </div>
    );
}
