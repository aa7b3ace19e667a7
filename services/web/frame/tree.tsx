// The tree of resources at the left.
import { computed } from '@preact/signals';
import { useRef, useState } from 'preact/hooks';
import { findGuest, poolTitle, resourcesOf, store } from '../app/resources';
import { may, seesNodes } from '../app/rights';
import { path, query } from '../app/router';
import { stored } from '../app/settings';
import { currentSite, isLocal } from '../app/site';
import { findResource, findSite, hasSites, others, othersOf, siteReader, sites } from '../app/sites';
import { sortResources } from '../core/filter';
import { placeOfOwner } from '../core/fleet';
import { FEW_GUESTS, isGuest, placeOf, stateOf, type Guest, type Resource } from '../core/resource';
import { atSite, LOCAL } from '../core/site';
import { groupResources, type Group, type TreeView } from '../core/tree';
import { GuestIcons, GuestMarks, MaintenanceMark } from '../ui/guest-marks';
import { FullMark, Icon, StateIcon } from '../ui/icon';
import { openMenu } from '../ui/menu';
import { notifyStalePage } from '../ui/notices';
import { rowHeight, Rows } from '../ui/rows';
import { TreeTags } from '../ui/tags';
import { t as common } from '../texts/common';
import { formatNumber } from '../words/format';
import { t } from '../texts/frame';
import { t as owners } from '../texts/guest-owner';
import { t as places } from '../texts/places';
import { textsArrived } from '../words/words';
import { homeTitle } from './content';

/** With more resources, the groups start closed. */
const FEW_RESOURCES = 80;

const view = stored<TreeView>('treeView', 'node');
const opened = stored<Record<string, boolean>>('treeOpened', {});

const TYPES = ['node', 'pool', 'qemu', 'lxc', 'storage'];

/** A group in a site, or the line of the site itself. */
interface Branch extends Group {
    site: string;
    isSite?: boolean;
}

interface Line {
    group: Branch;
    id?: string;
}

const keyOf = ({ site, name, isSite }: Branch) =>
    isSite ? site : `${site === LOCAL ? '' : `${site}:`}${view.value}/${name}`;

/** Fleets and the other sites start closed. */
function isOpen(group: Branch): boolean {
    const isShown = group.site === currentSite;
    const count = store.ids.value.length + (isShown ? 0 : others.ids.value.length);
    const startsOpen = group.isSite
        ? isShown || group.site === LOCAL
        : !group.isFleet && count <= FEW_RESOURCES;
    return opened.value[keyOf(group)] ?? startsOpen;
}

/** A user who owns a few guests gets a plain list of them. */
const isFlat = computed(
    () => !seesNodes() && resourcesOf('qemu', 'lxc').length + othersOf('qemu', 'lxc').length <= FEW_GUESTS,
);

function linesOf(site: string, resources: Resource[]): Line[] {
    if (isFlat.value) {
        const group = { site, name: '', members: sortResources(resources.filter(isGuest), 'vmid') };
        return group.members.map(({ id }) => ({ group, id }));
    }
    return groupResources(resources, view.value)
        .map((group) => ({ ...group, site }))
        .flatMap((group) => [
            { group },
            ...(isOpen(group) ? group.members.map(({ id }) => ({ group, id })) : []),
        ]);
}

/** The order is the same at every site: the sites, and then the local cluster. Alone, that needs no line. */
const lines = computed((): Line[] => {
    const far = othersOf(...TYPES);
    const contentOf = (site: string) =>
        linesOf(site, site === currentSite ? resourcesOf(...TYPES) : far.filter((one) => one.site === site));
    if (!hasSites.value) return contentOf(LOCAL);
    return [...sites.value.map(({ site }) => site), LOCAL].flatMap((site) => {
        const group = { site, name: site, members: [], isSite: true };
        return [{ group }, ...(isOpen(group) ? contentOf(site) : [])];
    });
});

/** The way to a site loads the page anew, so the tree must find the place again. */
const arrivalLine = computed(() => {
    if (isLocal) return -1;
    const guest = findGuest(/^\/guest\/(\d+)/.exec(path.value)?.[1] ?? '');
    return lines.value.findLastIndex(
        ({ group, id }) => group.site === currentSite && (group.isSite || (guest && id === guest.id)),
    );
});

const addressAt = (site: string, place: string) => (site === currentSite ? place : atSite(site, place));

function classOf({ site, isSite }: Branch): string {
    if (!hasSites.value) return '';
    return isSite ? 'site' : findSite(site)?.status === 'away' ? 'in-site away' : 'in-site';
}

function isCurrent(address: string): boolean {
    const [place, search] = address.split('?');
    const sameQuery = [...new URLSearchParams(search)].every(
        ([name, value]) => query.value.get(name) === value,
    );
    return sameQuery && `${path.value}/`.startsWith(`${place}/`);
}

const localTitle = () => (isLocal ? homeTitle() : common('datacenter'));

/** A user who may not see the fleet gets the list of its members. */
function describeFleet({ name: owner, site }: Branch) {
    const [kind, name] = owner.split('/');
    const isListed = site === currentSite && may('GET /cluster/fleets/{fleet}', { fleet: name });
    const address = isListed ? placeOfOwner(kind, name) : `/guests?q=owner:${owner}`;
    return { label: name, address, title: `${owners.known(kind)} ${name}` };
}

function describeGroup(group: Branch): { label: string; address: string; title?: string } {
    const { name, site, isSite, isFleet } = group;
    if (isFleet) return describeFleet(group);
    if (isSite) return { label: site === LOCAL ? localTitle() : name, address: '/' };
    if (view.value === 'node') return { label: name, address: `/node/${encodeURIComponent(name)}` };
    if (!name) return { label: t('ungrouped'), address: '/guests' };
    const address = `/guests?q=${view.value}:${encodeURIComponent(name)}`;
    if (view.value !== 'type')
        return { label: view.value === 'pool' && site === currentSite ? poolTitle(name) : name, address };
    if (name === 'node') return { label: common('nodes'), address: '/nodes' };
    return { label: t.known(name), address: name === 'storage' ? '/storage' : address };
}

function setOpen(group: Branch, open: boolean): void {
    opened.value = { ...opened.value, [keyOf(group)]: open };
}

interface LineProps {
    group: Branch;
    style: string;
    /** Only one line is a stop for Tab. The arrows reach the others. */
    link: { tabIndex: number; onFocus: () => void; ref?: (link: HTMLElement | null) => void };
}

/** A node counts its guests, and a fleet its members without their templates. */
function countMembers({ members, isFleet }: Branch, isNode: boolean): number {
    return members.filter((one) => (isFleet ? !one.template : !isNode || isGuest(one))).length;
}

function GroupLine({ group, style, link }: LineProps) {
    const { label, title, address: place } = describeGroup(group);
    const address = addressAt(group.site, place);
    const site = group.isSite ? findSite(group.site) : undefined;
    const absence = siteReader.value?.describeAbsence(site?.site);
    const prefix = group.site === currentSite ? '' : `${group.site}:`;
    const node =
        view.value === 'node' && !group.isSite ? findResource(`${prefix}node/${group.name}`) : undefined;
    const count = site?.guests ?? countMembers(group, Boolean(node));
    const toggle = () => setOpen(group, !isOpen(group));
    return (
        <div role="listitem" class={classOf(group)} style={style}>
            <button
                tabIndex={-1}
                aria-expanded={isOpen(group)}
                aria-label={t('toggle', { name: label })}
                onClick={toggle}
            >
                <Icon name="right" />
            </button>
            <a
                {...link}
                href={address}
                title={absence ?? title}
                aria-current={(group.name && isCurrent(address)) || undefined}
            >
                {site && <Icon name={absence ? 'warning' : 'globe'} tone={absence ? 'bad' : 'off'} />}
                {group.isSite && group.site === LOCAL && <Icon name="datacenter" tone="off" />}
                {group.isFleet && <Icon name="copy" tone="off" />}
                {node && <StateIcon resource={node} />}
                <span class="ellipsis">{label}</span>
                {(site || !group.isSite) && <small>{formatNumber(count)}</small>}
                {absence && <span class="mark badge warn">{common('away')}</span>}
                <MaintenanceMark node={node} />
            </a>
        </div>
    );
}

/** The table of actions is not part of the first load. */
function openGuestMenu(event: MouseEvent, guest: Guest): void {
    const opener = event.currentTarget as HTMLElement;
    event.preventDefault();
    import('../app/guest-actions').then(async ({ guestMenu }) => {
        await textsArrived();
        openMenu(event, guestMenu([guest]), opener);
    }, notifyStalePage);
}

function MemberLine({ group, id, style, link }: LineProps & { id: string }) {
    const resource = findResource(id);
    if (!resource) return null;
    const address = placeOf(resource);
    const onMenu = isGuest(resource) ? (event: MouseEvent) => openGuestMenu(event, resource) : undefined;
    const elsewhere = resource.type === 'storage' && view.value !== 'node';
    return (
        <div role="listitem" class={`member ${classOf(group)}`} style={style}>
            <a
                {...link}
                href={address}
                title={common.known(stateOf(resource))}
                aria-current={isCurrent(address) || undefined}
                onContextMenu={onMenu}
            >
                {isGuest(resource) ? <GuestIcons guest={resource} /> : <StateIcon resource={resource} />}
                <span class="ellipsis">{resource.name}</span>
                {isGuest(resource) && <GuestMarks guest={resource} />}
                <FullMark resource={resource} />
                {resource.tags && <TreeTags tags={resource.tags} />}
                <small>{resource.vmid || (elsewhere && resource.node)}</small>
            </a>
        </div>
    );
}

/** Returns the line that a key leads to, and folds the group for the keys left and right. */
function followKey(key: string, from: number): number | undefined {
    const all = lines.value;
    const { group, id } = all[from];
    if (key === 'ArrowLeft' && id)
        return Math.max(
            0,
            all.findIndex((line) => line.group === group),
        );
    if (key === 'ArrowLeft' || key === 'ArrowRight') {
        if (!id) setOpen(group, key === 'ArrowRight');
        return from;
    }
    const last = all.length - 1;
    return { ArrowDown: Math.min(last, from + 1), ArrowUp: Math.max(0, from - 1), Home: 0, End: last }[key];
}

function useCursor() {
    const [cursor, setCursor] = useState(-1);
    const movedByKey = useRef(false);
    const onKeyDown = (event: KeyboardEvent) => {
        const isInLine = (event.target as Element).closest('[role=listitem]') && !event.altKey;
        const next = isInLine && lines.value[cursor] ? followKey(event.key, cursor) : undefined;
        if (next === undefined) return;
        event.preventDefault();
        event.stopPropagation();
        movedByKey.current = next !== cursor;
        setCursor(next);
    };
    // The line may exist only after the list has scrolled to it.
    const focusIfWanted = (link: HTMLElement | null) => {
        if (!link || !movedByKey.current) return;
        movedByKey.current = false;
        queueMicrotask(() => link.focus({ preventScroll: true }));
    };
    return { cursor, setCursor, onKeyDown, focusIfWanted };
}

export default function Tree() {
    const shown = lines.value;
    const { cursor, setCursor, onKeyDown, focusIfWanted } = useCursor();
    const row = (index: number, style: string, isStop: boolean) => {
        const { group, id } = shown[index];
        const ref = index === cursor ? focusIfWanted : undefined;
        const link = { tabIndex: isStop ? 0 : -1, onFocus: () => setCursor(index), ref };
        if (id) return <MemberLine key={`${keyOf(group)} ${id}`} {...{ group, id, style, link }} />;
        return <GroupLine key={keyOf(group)} {...{ group, style, link }} />;
    };
    return (
        <nav class={isFlat.value ? 'tree flat' : 'tree'} aria-label={t('tree')} onKeyDown={onKeyDown}>
            <select
                aria-label={t('view')}
                hidden={isFlat.value}
                value={view.value}
                onChange={(event) => (view.value = event.currentTarget.value as TreeView)}
            >
                <option value="node">{t('byNode')}</option>
                <option value="type">{t('byType')}</option>
                <option value="pool">{t('byPool')}</option>
                <option value="tag">{t('byTag')}</option>
            </select>
            {(hasSites.value || may('GET /sites/{site}')) && (
                <a href="/sites" aria-current={isCurrent('/sites') || undefined}>
                    <Icon name="globe" tone="off" />
                    {places('sites')}
                </a>
            )}
            {!hasSites.value && (
                <a href={addressAt(LOCAL, '/')} aria-current={(isLocal && path.value === '/') || undefined}>
                    <Icon name="datacenter" tone="off" />
                    {localTitle()}
                </a>
            )}
            <Rows
                name="tree"
                label={t('tree')}
                count={shown.length}
                height={rowHeight(28)}
                row={row}
                reveal={cursor < 0 ? arrivalLine.value : cursor}
            />
        </nav>
    );
}
