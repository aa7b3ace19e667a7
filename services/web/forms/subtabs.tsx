// A second row of tabs inside a place.
import type { ComponentChildren } from 'preact';
import { hasPlace } from '../app/sites';
import { Empty, useTabRow } from '../ui/parts';
import { t } from '../texts/common';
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
}

/** The row alone, for tabs that are places of their own. `current` is the address of one of them. */
export function SubtabLinks(props: { label: string; links: SubtabLink[]; current: string }) {
    const row = useTabRow(props.current);
    return (
        <nav class="subtabs" aria-label={props.label} ref={row}>
            {props.links
                .filter(({ href }) => hasPlace(href))
                .map(({ href, title, apart }, index) => (
                    <a
                        key={href}
                        href={href}
                        class={apart && index > 0 ? 'apart' : undefined}
                        aria-current={href === props.current ? 'page' : undefined}
                    >
                        {title}
                    </a>
                ))}
        </nav>
    );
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
