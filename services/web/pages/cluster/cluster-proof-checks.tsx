// The checks of an acceptance test: what needs attention first, then the storages, the figures and the networks.
import type { Result } from '../../app/methods';
import { LongList } from '../../forms/long-list';
import { Icon } from '../../ui/icon';
import { Note } from '../../ui/note';
import { Card, Table, type Column } from '../../ui/parts';
import { formatBytes, formatNumber } from '../../words/format';
import { t as common } from '../../texts/common';
import { t } from '../../texts/proof';
import './cluster-proof.css';

export type Proof = Result<'GET /cluster/proof'>;
type Check = NonNullable<Proof['checks']>[number];

const OPERATIONS = [
    'create',
    'write',
    'snapshot',
    'rollback',
    'clone',
    'backup',
    'restore',
    'migrate',
] as const;
const TONES: Record<string, string> = { ok: 'ok', skipped: 'muted', warning: 'warn', failed: 'bad' };
const ROWS_SHOWN = 50;
const PLACES_SHOWN = 5;

function groupBy(checks: Check[], keyOf: (check: Check) => string): Check[][] {
    const groups = new Map<string, Check[]>();
    for (const check of checks) groups.set(keyOf(check), [...(groups.get(keyOf(check)) ?? []), check]);
    return [...groups.values()];
}

/** A node with a newer version may know findings that the page does not. */
const translate = (code: string, english = '') => (t.known(code) === code ? english : t.known(code));
const textOf = ({ finding = '', text }: Check) => translate(finding, text);
const placeOf = ({ node, subject, guest, name = '' }: Check) =>
    [node, subject, guest && t.known(guest), t.known(name === 'start' ? 'startVm' : name)]
        .filter(Boolean)
        .join(' · ');
const figureOf = (value?: number, unit = '') =>
    value === undefined ? '' : `${formatNumber(value, value < 1 ? 2 : value < 100 ? 1 : 0)} ${unit}`;

function Verdict({ check, text }: { check: Check; text?: string }) {
    const { verdict = '' } = check;
    return (
        <span class={`proof-verdict ${TONES[verdict]}`} title={textOf(check) || undefined}>
            {verdict !== 'skipped' && <Icon name={verdict === 'ok' ? 'check' : 'warning'} />}
            {text ?? t.known(verdict)}
        </span>
    );
}

function Finding({ checks }: { checks: Check[] }) {
    const [first] = checks;
    const text = (
        <>
            <b>{textOf(first)}</b> {translate(`${first.finding}-remedy`, first.remedy)}
            <LongList items={checks} first={PLACES_SHOWN}>
                {(shown) => (
                    <ul>
                        {shown.map((check) => (
                            <li>
                                {[placeOf(check), check.detail ?? figureOf(check.value, check.unit)]
                                    .filter(Boolean)
                                    .join(': ')}
                            </li>
                        ))}
                    </ul>
                )}
            </LongList>
        </>
    );
    return <Note tone={first.verdict === 'failed' ? 'bad' : 'warn'} text={text} />;
}

function List<Row>({ title, rows, columns }: { title: string; rows: Row[]; columns: Column<Row>[] }) {
    if (rows.length === 0) return null;
    return (
        <Card title={title}>
            <LongList items={rows} first={ROWS_SHOWN}>
                {(shown) => <Table label={title} rows={shown} columns={columns} />}
            </LongList>
        </Card>
    );
}

function Storages({ checks }: { checks: Check[] }) {
    const cellOf = (row: Check[], name: string) => {
        const check = row.find((one) => one.name === name);
        return (
            check && (
                <Verdict
                    check={check}
                    text={check.verdict === 'ok' ? figureOf(check.value, 's') : undefined}
                />
            )
        );
    };
    return (
        <List
            title={t('storages')}
            rows={groupBy(checks, ({ node, subject, guest }) => `${node} ${subject} ${guest}`)}
            columns={[
                { title: common('node'), cell: ([{ node }]) => node },
                {
                    title: common('storage'),
                    cell: ([{ subject, guest = 'vm' }]) => `${subject} · ${t.known(guest)}`,
                },
                ...OPERATIONS.map((name) => ({ title: t(name), cell: (row: Check[]) => cellOf(row, name) })),
            ]}
        />
    );
}

export function Checks({ proof: { checks = [], nodes = [] } }: { proof: Proof }) {
    const findings = (['failed', 'warning'] as const).flatMap((verdict) =>
        groupBy(
            checks.filter((check) => check.verdict === verdict),
            ({ finding = '' }) => finding,
        ),
    );
    const isOperation = ({ area, name = '' }: Check) => area === 'storage' && !name.startsWith('disk-');
    const verdict: Column<Check> = {
        title: t('verdict'),
        cell: (check) => (
            <Verdict check={check} text={check.verdict === 'skipped' ? textOf(check) : undefined} />
        ),
    };
    return (
        <>
            {findings.map((group) => (
                <Finding checks={group} />
            ))}
            <Storages checks={checks.filter(isOperation)} />
            <List
                title={t('networks')}
                rows={checks.filter(({ area }) => area === 'network')}
                columns={[{ title: common('name'), cell: ({ subject, node }) => subject ?? node }, verdict]}
            />
            <List
                title={t('figures')}
                rows={checks.filter((check) => check.area !== 'network' && !isOperation(check))}
                columns={[
                    { title: t('check'), cell: placeOf },
                    { title: t('figure'), cell: ({ value, unit }) => figureOf(value, unit) },
                    { title: t('onHost'), cell: ({ host, unit }) => figureOf(host, unit), minor: true },
                    verdict,
                ]}
            />
            <List
                title={t('hardware')}
                rows={nodes}
                columns={[
                    { title: common('node'), cell: ({ node }) => node },
                    { title: t('machine'), cell: ({ machine }) => machine, minor: true },
                    {
                        title: t('processor'),
                        cell: ({ processors, processor }) => `${processors} × ${processor}`,
                    },
                    { title: common('memory'), cell: ({ memory = 0 }) => formatBytes(memory) },
                    { title: t('kernel'), cell: ({ kernel }) => kernel, minor: true },
                ]}
            />
        </>
    );
}
