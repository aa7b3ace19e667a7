// A second row of tabs inside a place.
import type { ComponentChildren } from 'preact';
import { may } from '../app/rights';
import { hasPlace } from '../app/sites';
import { foldRow } from '../core/tabs';
import type { Method } from '../gen/api';
import { Icon } from '../ui/icon';
import { openMenu } from '../ui/menu';
import { Empty, useTabRow } from '../ui/parts';
import { t } from '../texts/common';
import { useUnused, type Probe } from './use-unused';
import './subtabs.css';

export interface Subtab {
    name: string;
    title: string;
    view: (props: object) => ComponentChildren;
}

export interface SubtabLink {
    href: string;
    title: string;
    /** The tab begins a group. */
    apart?: boolean;
    /** The tab stands behind "More", because the cluster does not use it or because it is rarely needed. */
    folded?: boolean;
    /** Lists the tab only for users who may call this method. */
    needs?: Method;
}

export const isListed = ({ href, needs }: SubtabLink) => hasPlace(href) && (!needs || may(needs));

/** The row alone, for tabs that are places of their own. `current` is the address of one of them. */
export function SubtabLinks(props: { label: string; links: SubtabLink[]; current: string }) {
    const [shown, more] = foldRow(props.links.filter(isListed), props.current);
    const row = useTabRow(`${props.current} ${shown.length}`);
    const items = more.map(({ href, title }) => ({ href, label: title }));
    return (
        <nav class="subtabs" aria-label={props.label} ref={row}>
            {shown.map(({ href, title, apart }, index) => (
                <a
                    key={href}
                    href={href}
                    class={apart && index > 0 ? 'apart' : undefined}
                    aria-current={href === props.current ? 'page' : undefined}
                >
                    {title}
                </a>
            ))}
            {more.length > 0 && (
                <button type="button" aria-haspopup="menu" onClick={(event) => openMenu(event, items)}>
                    {t('more')}
                    <Icon name="down" />
                </button>
            )}
        </nav>
    );
}

/** Like SubtabLinks, and folds each tab whose list is empty. `probes` names the lists by the address of their tab. */
export function FoldingTabs(props: {
    label: string;
    links: SubtabLink[];
    current: string;
    probes: Record<string, Probe>;
}) {
    const isProbed = (address: string) => props.links.some((link) => link.href === address && isListed(link));
    const isUnused = useUnused(
        Object.fromEntries(Object.entries(props.probes).filter(([href]) => isProbed(href))),
    );
    const links = props.links.map((link) => ({ ...link, folded: link.folded || isUnused(link.href) }));
    return <SubtabLinks label={props.label} links={links} current={props.current} />;
}

/** Shows the tab with the name `current`, or the first one. `row` replaces the row of links. */
export function Subtabs(props: {
    label: string;
    base: string;
    tabs: Subtab[];
    current?: string;
    row?: (props: { current: string }) => ComponentChildren;
}) {
    const { label, base, tabs, current = tabs[0].name, row: Row } = props;
    const View = tabs.find(({ name }) => name === current)?.view;
    const links = tabs.map(({ name, title }) => ({ href: `${base}/${name}`, title }));
    const address = `${base}/${current}`;
    return (
        <>
            {Row ? <Row current={address} /> : <SubtabLinks {...{ label, links }} current={address} />}
            {View ? <View key={current} /> : <Empty title={t('notFound')} />}
        </>
    );
}
