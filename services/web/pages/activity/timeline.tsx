// Draws the rows of a guest's time line, with the branches of its snapshots at the left.
import { stateOf, type Guest } from '../../core/resource';
import { toText } from '../../core/schema';
import { layOutTimeline, snapshotTitle, type Lanes } from '../../core/timeline';
import type { Row } from '../../forms/data';
import type { RowControls } from '../../forms/section';
import { Icon } from '../../ui/icon';
import { Note } from '../../ui/note';
import { BackupState } from '../backup/backup-state';
import { t as common } from '../../texts/common';
import { formatBytes, formatTime } from '../../words/format';
import { t } from '../../texts/snapshots';
import { storageOf } from '../backup/backup-list';
import './timeline.css';

const LANE_PX = 18;
const centre = (lane: number) => (lane + 0.5) * LANE_PX;

/** The picture is 100 high, and stretches to the height of its row. */
function Branches({ own, ending, passing, continues, count }: Lanes & { count: number }) {
    const x = centre(own ?? 0);
    const lines = [
        ...passing.map((lane) => `M${centre(lane)} 0V100`),
        ...ending.map((lane) => `M${centre(lane)} 0Q${centre(lane)} 50 ${x} 50`),
        continues ? `M${x} 50V100` : '',
    ];
    return (
        <span class="timeline-lanes" style={{ width: `${count * LANE_PX}px` }}>
            <svg viewBox={`0 0 ${count * LANE_PX} 100`} preserveAspectRatio="none" aria-hidden="true">
                <path d={lines.join('')} />
            </svg>
            {own !== undefined && <i style={{ left: `${x}px` }} />}
        </span>
    );
}

function Entry({ guest, row, parent }: { guest: Guest; row: Row; parent?: Row }) {
    const basis = parent ? t('basedOn', { name: snapshotTitle(parent) }) : '';
    const line = (...items: unknown[]) => items.filter(Boolean).join(' · ');
    if (row.kind === 'now') {
        return (
            <div class="grow">
                <b>{t('now')}</b>
                <p class="muted">{line(common.known(stateOf(guest)), basis)}</p>
            </div>
        );
    }
    const isBackup = row.kind === 'backup';
    const time = Number(row.ctime ?? row.snaptime ?? 0);
    const notes = toText(row.notes ?? row.description).trim();
    const facts = isBackup
        ? [formatBytes(Number(row.size ?? 0))]
        : [row['display-name'] && row.name, row.vmstate && t('withMemory'), basis];
    return (
        <div class="grow">
            <span class="name">
                <Icon name={isBackup ? 'storage' : 'snapshot'} tone="off" />
                <b>{isBackup ? t('backupOn', { storage: storageOf(row) }) : snapshotTitle(row)}</b>
                {Boolean(row.snapstate) && <span class="warn">{t('incomplete')}</span>}
            </span>
            <p class="muted">
                {line(time && formatTime(time), ...facts)} {isBackup && <BackupState row={row} />}
            </p>
            {notes && <p class="user-text">{notes}</p>}
        </div>
    );
}

export function Timeline({ guest, rows, controls }: { guest: Guest; rows: Row[]; controls: RowControls }) {
    const moments = rows
        .filter((row) => row.kind !== 'problem')
        .map((row) => ({
            row,
            id: toText(row.id),
            time: row.kind === 'now' ? Number.MAX_SAFE_INTEGER : Number(row.ctime ?? row.snaptime ?? 0),
            parent: row.kind === 'backup' ? undefined : toText(row.parent),
            inTree: row.kind !== 'backup',
        }));
    const placed = layOutTimeline(moments);
    const count = Math.max(0, ...placed.map(({ own }) => own ?? 0)) + 1;
    return (
        <>
            {rows.map((row) => row.kind === 'problem' && <Note text={toText(row.id)} />)}
            <ol class="card timeline" aria-label={t('timeline')}>
                {placed.map(({ row, id, ...lanes }) => (
                    <li key={id} class={`timeline-${toText(row.kind)}`} data-id={id}>
                        <Branches {...lanes} count={count} />
                        <Entry
                            guest={guest}
                            row={row}
                            parent={rows.find((other) => row.parent && other.id === row.parent)}
                        />
                        {controls.button(row, row.kind === 'backup' ? 'restore' : 'rollback')}
                        {controls.menu(row)}
                    </li>
                ))}
            </ol>
            {placed.every(({ row }) => row.kind === 'now') && (
                <p class="muted">{t(moments.length < rows.length ? 'noSnapshot' : 'none')}</p>
            )}
        </>
    );
}
