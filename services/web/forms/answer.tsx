// Shows values and whole answers of the API without knowing their shape.
import type { ComponentChildren } from 'preact';
import { isOn, toText } from '../core/schema';
import { CopyButton } from '../ui/button';
import { Facts, Table } from '../ui/parts';
import { t as common } from '../texts/common';
import { formatBytes, formatTime } from '../words/format';
import { t } from '../texts/forms';
import type { Row } from './data';
import { labelOf, wordFor } from './schema';

const SWITCHES =
    /^(active|autostart|default|disable|enable|nofailback|privsep|propagate|protected|restricted|shared|special|strict)$/;
const LISTS = /^(content|groups|nodes|privs|resources|users)$/;

/** Formats a value by the name of its column. */
export function formatValue(name: string, value: unknown): string {
    if (name === 'expire') return Number(value) > 0 ? formatTime(Number(value)) : t('never');
    if (SWITCHES.test(name)) return common(isOn(value) ? 'yes' : 'no');
    if (typeof value === 'number' && /^(size|used|total|avail)$/.test(name)) return formatBytes(value);
    if (typeof value === 'number' && /^c?time$/.test(name)) return formatTime(value);
    const items = LISTS.test(name) ? toText(value).split(',') : [toText(value)];
    return items.map((item) => item && wordFor(name, item)).join(', ');
}

function isRow(value: unknown): value is Row {
    return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function show(name: string, value: unknown): ComponentChildren {
    if (Array.isArray(value)) return value.length > 0 && value.map((item) => <div>{show(name, item)}</div>);
    if (!isRow(value)) return formatValue(name, value);
    return <Facts facts={Object.entries(value).map(([key, item]) => [labelOf(key), show(key, item)])} />;
}

export function Answer({ data }: { data: unknown }) {
    if (typeof data === 'string' && data !== '') return <pre>{data}</pre>;
    if (Array.isArray(data) && data.every(isRow)) {
        const names = [...new Set(data.flatMap(Object.keys))];
        const columns = names.map((name) => ({
            title: labelOf(name),
            cell: (row: Row) => show(name, row[name]),
        }));
        return <Table label={t('result')} columns={columns} rows={data} empty={t('noEntries')} />;
    }
    return <>{show('', data) || common('taskDone', { label: t('result') })}</>;
}

/** Shows a secret that the API returns only once. */
export function Secret({ text }: { text: string }) {
    return (
        <div class="form-command">
            <p class="warn">{t('shownOnce')}</p>
            <pre class="secret">{text}</pre>
            <CopyButton text={text} />
        </div>
    );
}
