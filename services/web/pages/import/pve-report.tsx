// The report of an import from Proxmox VE: the totals, and one page of its entries.
import { useRef, useState } from 'preact/hooks';
import { useCall } from '../../app/use-api';
import { countEntries, LEVELS, PARTS, toggleItem, type Entry, type Report } from '../../core/pve-import';
import { splitList } from '../../core/schema';
import { parseUpid } from '../../core/task';
import { Button } from '../../ui/button';
import { Card, Loaded } from '../../ui/parts';
import { formatNumber, formatTime } from '../../words/format';
import { t } from '../../texts/pve-import';
import { choices, choose, plan } from './pve-run';

const PAGE_ENTRIES = 50;
const TONES: Record<string, string> = { error: 'bad', warning: 'warn', add: 'ok' };

function Totals({ report }: { report: Report }) {
    const total = (part: string) => (
        <div key={part}>
            <dt>{t.known(part)}</dt>
            {LEVELS.filter((level) => countEntries(report, level, part)).map((level) => (
                <dd key={level} class={TONES[level] ?? 'muted'}>
                    {t(level)} <b>{formatNumber(countEntries(report, level, part))}</b>
                </dd>
            ))}
        </div>
    );
    return <dl class="pve-totals">{PARTS.filter((part) => countEntries(report, '', part)).map(total)}</dl>;
}

function LeaveOut({ vmid }: { vmid: string }) {
    const { exclude } = choices.value;
    return (
        <Button onClick={() => choose('exclude', toggleItem(exclude, vmid))}>
            {t(splitList(exclude).includes(vmid) ? 'takeBack' : 'leaveOut', { vmid })}
        </Button>
    );
}

function EntryLine({ level = '', part = '', file, line, vmid, text }: Entry) {
    return (
        <li>
            <b class={TONES[level] ?? 'muted'}>{t.known(level)}</b>
            <div>
                <p>{text}</p>
                <small class="muted">
                    {t.known(part)}
                    {file && ' · '}
                    <code>{line ? `${file}:${line}` : file}</code>
                </small>
            </div>
            {plan.value && level === 'error' && !!vmid && <LeaveOut vmid={String(vmid)} />}
        </li>
    );
}

function Entries({ report }: { report: Report }) {
    const top = useRef<HTMLDivElement>(null);
    const [{ level, start }, setView] = useState({ level: '', start: 0 });
    const page = useCall('GET /cluster/import/pve/report', {
        upid: report.upid,
        level: level || undefined,
        start,
        limit: PAGE_ENTRIES,
    });
    const total = countEntries(report, level);
    const end = Math.min(total, start + PAGE_ENTRIES);
    const turn = (pages: number) => {
        setView({ level, start: start + pages * PAGE_ENTRIES });
        top.current?.scrollIntoView({ block: 'nearest' });
    };
    return (
        <>
            <div class="row pve-levels" role="group" aria-label={t('entries')} ref={top}>
                {['', ...LEVELS]
                    .filter((name) => countEntries(report, name))
                    .map((name) => (
                        <button
                            key={name}
                            class="btn"
                            aria-pressed={name === level}
                            onClick={() => setView({ level: name, start: 0 })}
                        >
                            {t.known(name || 'all')} <b>{formatNumber(countEntries(report, name))}</b>
                        </button>
                    ))}
            </div>
            <Loaded from={page}>
                {({ entries = [] }) => (
                    <ul class="pve-entries">
                        {entries.map((entry) => (
                            <EntryLine {...entry} />
                        ))}
                    </ul>
                )}
            </Loaded>
            {total > PAGE_ENTRIES && (
                <div class="row">
                    <span class="muted grow" role="status">
                        {t('range', {
                            first: formatNumber(start + 1),
                            last: formatNumber(end),
                            total: formatNumber(total),
                        })}
                    </span>
                    <button class="btn" disabled={start === 0} onClick={() => turn(-1)}>
                        {t('previous')}
                    </button>
                    <button class="btn" disabled={end === total} onClick={() => turn(1)}>
                        {t('next')}
                    </button>
                </div>
            )}
        </>
    );
}

export function ReportCard({ report }: { report: Report }) {
    const time = formatTime(parseUpid(report.upid)?.starttime ?? 0);
    return (
        <Card title={t(report['dry-run'] ? 'planOf' : 'reportOf', { time })}>
            <div class="stack">
                <Totals report={report} />
                <Entries key={`${report.upid} ${countEntries(report, '')}`} report={report} />
            </div>
        </Card>
    );
}
