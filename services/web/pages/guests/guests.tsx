// The list of all guests, with filter, order, selection and bulk actions.
import './guests.css';
import { computed, signal } from '@preact/signals';
import { useEffect, useLayoutEffect, useRef } from 'preact/hooks';
import { guestActions, guestMenu } from '../../app/guest-actions';
import { lastBackups, useLastBackups } from '../../app/last-backups';
import { findGuest, store } from '../../app/resources';
import { query, setQuery } from '../../app/router';
import { phone } from '../../app/settings';
import { findResource, listedGuests, others } from '../../app/sites';
import { idsBetween, makeFilter, orderMoves, sortResources } from '../../core/filter';
import { identityKey, placeOf, stateOf, type Guest, type Resource } from '../../core/resource';
import { Button } from '../../ui/button';
import { GuestIcons, GuestMarks } from '../../ui/guest-marks';
import { GuestOwner } from '../../ui/guest-owner';
import { useKeys } from '../../ui/keys';
import { Menu, openMenu } from '../../ui/menu';
import { NewGuestLink } from '../../ui/new-guest-link';
import { notify } from '../../ui/notices';
import { Empty } from '../../ui/parts';
import { rowHeight, Rows } from '../../ui/rows';
import { t as common } from '../../texts/common';
import { formatNumber } from '../../words/format';
import { t } from '../../texts/guests';
import {
    columnMenu,
    columnStyle,
    mayOverflow,
    shownColumns,
    showsOwners,
    showsSites,
} from './guests-columns';

const REORDER_MS = 3000;
const BULK_BUTTONS = ['start', 'shutdown', 'migrate'];
const ROW_BUTTONS = ['start', 'resume', 'shutdown'];

/** The keys of the ticked guests; see identityKey(). */
const selection = signal<ReadonlySet<string>>(new Set());
/** The id of the row that the keys act on. */
const cursor = signal('');
/** Asks the row at the cursor to take the focus, as soon as it exists. */
const focusWanted = signal(false);
const reorders = signal(0);
/** The row that was ticked last. A range begins there. */
let anchor = '';

const filterText = computed(() => query.value.get('q') ?? '');
const order = computed(() => query.value.get('sort') ?? 'vmid');
const guests = computed(listedGuests);
const shownIds = computed(() => {
    if (orderMoves(order.value)) void reorders.value;
    const matching = listedGuests().filter(makeFilter(filterText.value));
    const times = order.value.endsWith('backup') ? lastBackups.value.times : undefined;
    const keyOf = times && (({ site, vmid }: Resource) => (site ? 0 : (times.get(vmid) ?? 0)));
    return sortResources(matching, order.value, keyOf).map(({ id }) => id);
});

function keyOfRow(id: string): string {
    const guest = store.peek(id) ?? others.peek(id);
    return guest ? identityKey(guest) : id;
}

/** With `isRange`, the rows back to the anchor follow. */
function toggle(id: string, isRange = false): void {
    const next = new Set(selection.value);
    const change = next.has(keyOfRow(id)) ? 'delete' : 'add';
    for (const one of isRange ? idsBetween(shownIds.value, anchor, id) : [id]) next[change](keyOfRow(one));
    selection.value = next;
    anchor = id;
}

function pickedGuests(): Guest[] {
    const picked = selection.value;
    return picked.size ? (guests.value.filter((guest) => picked.has(identityKey(guest))) as Guest[]) : [];
}

function clearSelection(): void {
    selection.value = new Set();
}

function moveCursor(step: number): void {
    const ids = shownIds.value;
    cursor.value = ids[Math.max(0, Math.min(ids.length - 1, ids.indexOf(cursor.value) + step))] ?? '';
    focusWanted.value = true;
}

function extendSelection(step: number): void {
    const from = cursor.value;
    moveCursor(step);
    selection.value = new Set([
        ...selection.value,
        ...idsBetween(shownIds.value, from, cursor.value).map(keyOfRow),
    ]);
}

function RowActions({ guest }: { guest: Guest }) {
    const [power] = guestMenu([guest], ROW_BUTTONS);
    return (
        <span role="cell" class="actions">
            {power && !phone.value && (
                <Button
                    kind="bare"
                    icon={power.icon}
                    label={`${power.label}: ${guest.name}`}
                    refusal={power.refusal}
                    onClick={power.run}
                />
            )}
            <Menu label={`${common('actions')}: ${guest.name}`} items={() => guestMenu([guest])} />
        </span>
    );
}

function GuestRow({ id, index, style }: { id: string; index: number; style: string }) {
    const link = useRef<HTMLAnchorElement>(null);
    const takesFocus = focusWanted.value && cursor.value === id;
    useLayoutEffect(() => {
        if (!takesFocus) return;
        link.current?.focus({ preventScroll: true });
        focusWanted.value = false;
    }, [takesFocus]);
    const guest = findResource(id) as Guest | undefined;
    if (!guest) return null;
    const selected = selection.value.has(identityKey(guest));
    return (
        <div
            role="row"
            class={`guest ${selected ? 'selected' : ''} ${guest['away-since'] ? 'away' : ''}`}
            style={style}
            aria-rowindex={index + 2}
            onFocusIn={() => (cursor.value = id)}
            onContextMenu={(event) => openMenu(event, guestMenu(selected ? pickedGuests() : [guest]))}
        >
            <span role="cell" class="pick">
                <input
                    type="checkbox"
                    checked={selected}
                    aria-label={guest.name}
                    onClick={(event) => toggle(id, event.shiftKey)}
                />
            </span>
            <span role="cell" class="title">
                <a class="name" href={placeOf(guest)} title={common.known(stateOf(guest))} ref={link}>
                    <GuestIcons guest={guest} />
                    <span class="ellipsis">{guest.name}</span>
                </a>
                {(guest.lock || guest.hastate) && <GuestMarks guest={guest} />}
                {guest.owner && !showsOwners.value && <GuestOwner guest={guest} isMark />}
                {guest.site && !showsSites.value && <span class="mark badge">{guest.site}</span>}
            </span>
            {shownColumns.value.map(({ name, cell, hint, grow }) => (
                <span key={name} role="cell" class={grow ? `${name} ellipsis` : name} title={hint?.(guest)}>
                    {cell(guest)}
                </span>
            ))}
            <RowActions guest={guest} />
        </div>
    );
}

function ColumnHead({ field, title }: { field: string; title: string }) {
    const direction =
        order.value === field ? 'ascending' : order.value === `-${field}` ? 'descending' : undefined;
    const descendNext = direction ? direction === 'ascending' : orderMoves(field);
    return (
        <span role="columnheader" aria-sort={direction}>
            <button onClick={() => setQuery({ sort: descendNext ? `-${field}` : field })}>{title}</button>
        </span>
    );
}

function HeadRow() {
    const ids = shownIds.value;
    const picked = selection.value;
    const count = picked.size && ids.filter((id) => picked.has(keyOfRow(id))).length;
    const all = count > 0 && count === ids.length;
    const toggleAll = () => (selection.value = new Set(all ? [] : [...picked, ...ids.map(keyOfRow)]));
    return (
        <div role="row" class="guest heads" aria-rowindex={1}>
            <span role="cell" class="pick">
                <input
                    type="checkbox"
                    aria-label={t('selectAll')}
                    checked={all}
                    indeterminate={count > 0 && !all}
                    onChange={toggleAll}
                />
            </span>
            <ColumnHead field="name" title={common('name')} />
            {shownColumns.value.map(({ name, title }) => (
                <ColumnHead key={name} field={name} title={title()} />
            ))}
            <span role="cell" class="actions">
                {!phone.value && <Menu label={t('columns')} icon="columns" items={columnMenu} />}
            </span>
        </div>
    );
}

function SelectionBar() {
    const picked = pickedGuests();
    if (!picked.length) return null;
    const hidden = picked.length - shownIds.value.filter((id) => selection.value.has(keyOfRow(id))).length;
    return (
        <div class="selection" role="group" aria-label={t('selection')}>
            <span class="grow">
                <b>{t('selected', { count: picked.length })}</b>
                {hidden > 0 && <small> {t('hidden', { count: hidden })}</small>}
            </span>
            {guestMenu(picked, BULK_BUTTONS)
                .slice(0, phone.value ? 1 : undefined)
                .map((item) => (
                    <Button key={item.name} icon={item.icon} refusal={item.refusal} onClick={item.run}>
                        {item.label}
                    </Button>
                ))}
            <Menu label={common('more')} kind="plain" items={() => guestMenu(picked)} />
            <Button kind="bare" icon="x" label={t('clear')} onClick={clearSelection} />
        </div>
    );
}

function NoGuests() {
    if (guests.value.length) {
        return (
            <Empty title={t('noMatch')} text={t('filterHint')}>
                <Button onClick={() => setQuery({ q: '' })}>{t('showAll')}</Button>
            </Empty>
        );
    }
    return (
        <Empty title={t('noGuests')} text={t('noGuestsHint')}>
            <NewGuestLink />
        </Empty>
    );
}

/** Takes up an action that the user has chosen in the page of another site. Each of these asks first. */
function takeOverAction(): void {
    const params = query.peek();
    const action = guestActions.find(({ name, inSite }) => inSite && name === params.get('do'));
    if (!action) return;
    const named = (params.get('for') ?? '').split(',').flatMap((vmid) => findGuest(vmid) ?? []);
    setQuery({ do: undefined, for: undefined });
    const [item] = guestMenu(named, [action.name]);
    if (item?.refusal) notify(item.refusal);
    else item?.run();
}

export default function Guests() {
    useEffect(takeOverAction, []);
    const list = useRef<HTMLDivElement>(null);
    useEffect(() => {
        // Rows must not change places under the pointer.
        const timer = setInterval(
            () => list.current?.querySelector('.rows-body:hover') || reorders.value++,
            REORDER_MS,
        );
        return () => clearInterval(timer);
    }, []);
    useKeys({
        j: () => moveCursor(1),
        k: () => moveCursor(-1),
        J: () => extendSelection(1),
        K: () => extendSelection(-1),
        ArrowDown: () => moveCursor(1),
        ArrowUp: () => moveCursor(-1),
        x: () => shownIds.value.includes(cursor.value) && toggle(cursor.value),
        Escape: clearSelection,
    });
    useLastBackups(
        order.value.endsWith('backup') || shownColumns.value.some(({ name }) => name === 'backup'),
    );
    const ids = shownIds.value;
    const row = (index: number, style: string) => (
        <GuestRow key={ids[index]} id={ids[index]} index={index} style={style} />
    );
    return (
        <>
            <div class="guest-bar">
                <input
                    type="search"
                    aria-label={t('filter')}
                    placeholder={t('filter')}
                    value={filterText.value}
                    onInput={(event) => setQuery({ q: event.currentTarget.value })}
                />
                <span class="muted" role="status">
                    {t('shown', {
                        count: ids.length,
                        total: formatNumber(guests.value.length),
                    })}
                </span>
                <SelectionBar />
            </div>
            <div class={mayOverflow() ? 'guests overflows' : 'guests'} style={columnStyle()} ref={list}>
                {ids.length ? (
                    <Rows
                        name="guests"
                        label={common('guests')}
                        count={ids.length}
                        height={rowHeight(phone.value ? 64 : 38)}
                        head={<HeadRow />}
                        row={row}
                        shape={(index) => (store.peek(ids[index]) ?? others.peek(ids[index]))?.status}
                        reveal={focusWanted.value ? ids.indexOf(cursor.value) : -1}
                    />
                ) : (
                    <NoGuests />
                )}
            </div>
        </>
    );
}
