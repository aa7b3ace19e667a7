// The backups of all storages by guest, with the deleted guests. The side panel has the backups of one.
import { useState } from 'preact/hooks';
import { call } from '../../app/api';
import { isSilent, nameOfSaved, type SavedGuest } from '../../app/deleted-guests';
import { query, setQuery } from '../../app/router';
import { useFresh } from '../../forms/data';
import { LongList } from '../../forms/long-list';
import { closePanel, openPanel, Panel, Split } from '../../forms/panel';
import { t } from '../../texts/all-backups';
import { t as backups } from '../../texts/backups';
import { t as common } from '../../texts/common';
import { Button } from '../../ui/button';
import { Card, Empty, Loaded, Table, type Column } from '../../ui/parts';
import { formatAge, formatBytes, formatNumber, formatTime } from '../../words/format';
import { Restore } from './backup-restore';
import { BackupState } from './backup-state';
import { BackupTabs } from './backup-tabs';
import { BringBackButton, BringBackForm, SilentStorages } from './bring-back';

const FIRST_GUESTS = 100;
const FIRST_BACKUPS = 20;

function GuestCell({ row }: { row: SavedGuest }) {
    const marks = [
        row.state === 'deleted' && t(row.bin ? 'inBin' : 'isDeleted'),
        row.state === 'restored' && t('isRestored'),
        row['id-taken'] && t('former'),
    ];
    return (
        <>
            <button type="button" class="link" onClick={() => openPanel({ for: row.guest })}>
                {nameOfSaved(row)}
            </button>{' '}
            {marks.filter(Boolean).map((mark) => (
                <span class="tag">{mark}</span>
            ))}
        </>
    );
}

/** While a storage is silent, each number is only a lower bound. */
function guestColumns(isComplete: boolean, isNarrow: boolean): Column<SavedGuest>[] {
    const countOf = ({ backups: count = 0 }: SavedGuest) => {
        if (isComplete) return formatNumber(count);
        return count ? t('orMore', { number: formatNumber(count) }) : t('unknown');
    };
    const details: Column<SavedGuest>[] = [
        { title: backups('backups'), cell: countOf, minor: true },
        { title: t('size'), cell: ({ size }) => (size ? formatBytes(size) : ''), minor: true },
        { title: t('pool'), cell: ({ pool }) => pool, minor: true },
    ];
    return [
        { title: backups('guest'), cell: (row) => <GuestCell row={row} /> },
        { title: t('newest'), cell: ({ time }) => (time ? formatAge(time) : '') },
        ...(isNarrow ? [] : details),
        { title: common('actions'), cell: (row) => row.state === 'deleted' && <BringBackButton row={row} /> },
    ];
}

function BackupsOfGuest({ row, saved }: { row: SavedGuest; saved: SavedGuest[] }) {
    const [chosen, choose] = useState<SavedGuest | undefined>(undefined);
    if (chosen) {
        const backup = {
            volid: chosen.volid,
            subtype: chosen.type,
            verification: { state: chosen.verification },
        };
        return (
            <Restore node={chosen.node ?? ''} backup={backup} vmid={row.state === 'present' ? row.vmid : 0} />
        );
    }
    const describe = (one: SavedGuest) => (
        <>
            <div>{formatTime(one.time ?? 0)}</div>
            <small class="muted">
                {[one.storage, formatBytes(one.size ?? 0), one.notes].filter(Boolean).join(' · ')}{' '}
                <BackupState row={{ protected: one.protected, verification: { state: one.verification } }} />
            </small>
        </>
    );
    const columns: Column<SavedGuest>[] = [
        { title: backups('time'), cell: describe },
        {
            title: common('actions'),
            cell: (one) => <Button onClick={() => choose(one)}>{backups('restore')}</Button>,
        },
    ];
    return (
        <>
            {row.state === 'present' && (
                <a class="underlined" href={`/guest/${row.vmid}/backups`}>
                    {backups('openGuest')}
                </a>
            )}
            <LongList items={saved} first={FIRST_BACKUPS}>
                {(shown) => <Table label={backups('backups')} columns={columns} rows={shown} />}
            </LongList>
        </>
    );
}

function GuestPanel({ row }: { row: SavedGuest }) {
    const params = { guest: row.vmid ? row.guest : undefined };
    const list = useFresh(row.guest ?? '', () => call('GET /cluster/backup-info/backups', params));
    const View = row.state === 'deleted' ? BringBackForm : BackupsOfGuest;
    const isOwn = (one: SavedGuest) => one.guest === row.guest && one.state === row.state;
    return (
        <Panel title={nameOfSaved(row)} onClose={closePanel}>
            <Loaded from={list}>{(all) => <View row={row} saved={all.filter(isOwn)} />}</Loaded>
        </Panel>
    );
}

function matches(row: SavedGuest, words: string[]): boolean {
    const text = [nameOfSaved(row), row.name, row.pool, row.notes].join(' ').toLowerCase();
    return words.every((word) => text.includes(word));
}

function GuestList({ rows }: { rows: SavedGuest[] }) {
    const text = query.value.get('q') ?? '';
    const onlyDeleted = query.value.has('deleted');
    const guests = rows.filter((row) => !isSilent(row));
    const isComplete = guests.length === rows.length;
    const words = text.toLowerCase().split(/\s+/);
    const found = guests.filter((row) => (!onlyDeleted || row.state === 'deleted') && matches(row, words));
    const opened = guests.find((row) => row.guest === query.value.get('for'));
    if (rows.length === 0) return <Empty title={t('none')} text={t('noneWhy')} />;
    return (
        <Split panel={opened && <GuestPanel key={opened.guest} row={opened} />}>
            <div class="page">
                <SilentStorages rows={rows} />
                <div class="row">
                    <input
                        type="search"
                        class="filter"
                        aria-label={t('filter')}
                        placeholder={t('filter')}
                        value={text}
                        onInput={(event) => setQuery({ q: event.currentTarget.value })}
                    />
                    <label class="check">
                        <input
                            type="checkbox"
                            checked={onlyDeleted}
                            onChange={() => setQuery({ deleted: onlyDeleted ? undefined : '1' })}
                        />
                        {t('onlyDeleted')}
                    </label>
                </div>
                <Card>
                    <LongList items={found} first={FIRST_GUESTS}>
                        {(shown) => (
                            <Table
                                label={backups('backups')}
                                columns={guestColumns(isComplete, opened !== undefined)}
                                rows={shown}
                                empty={t(isComplete ? 'noMatch' : 'noMatchKnown')}
                            />
                        )}
                    </LongList>
                </Card>
            </div>
        </Split>
    );
}

/** The answer also has the guests without a backup. */
const isListed = (row: SavedGuest) => row.state !== 'present' || Boolean(row.backups);

export default function AllBackups() {
    return (
        <>
            <BackupTabs current="/backups" />
            <Loaded from={useFresh('all-backups', () => call('GET /cluster/backup-info/guests', {}))}>
                {(rows) => <GuestList rows={rows.filter(isListed)} />}
            </Loaded>
        </>
    );
}
