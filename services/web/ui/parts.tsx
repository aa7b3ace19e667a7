// The small parts from which places are built.
import type { ComponentChildren } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { describeError } from '../app/api';
import { hasMoved, path } from '../app/router';
import { currentSite, isLocal } from '../app/site';
import { hasPlace } from '../app/sites';
import type { Loading } from '../app/use-api';
import { isFull } from '../core/health';
import { t } from '../texts/common';
import { Button } from './button';
import { HelpLink } from './help';

type Children = { children?: ComponentChildren };

/** The first line of a place; the children are its buttons. It adds the help link, and sets the window's title. */
export function Head(
    props: { title: string; icon?: ComponentChildren; detail?: ComponentChildren } & Children,
) {
    const site = isLocal ? '' : `[${currentSite}] `;
    useEffect(() => void (document.title = `${site}${props.title} · Atoll`), [props.title]);
    const heading = useRef<HTMLHeadingElement>(null);
    // The link that led here may be gone. A screen reader then continues at the heading.
    useEffect(() => {
        if (hasMoved() && document.activeElement?.matches('body, #content'))
            heading.current!.focus({ preventScroll: true });
    }, [path.value]);
    return (
        <div class="head">
            <h1 tabIndex={-1} ref={heading}>
                {props.icon}
                {props.title}
            </h1>
            <span class="muted grow">{props.detail}</span>
            <HelpLink />
            {props.children}
        </div>
    );
}

export interface Tab {
    href: string;
    label: string;
    current: boolean;
}

/** Scrolls a row of tabs to its current one, whenever that changes. */
export function useTabRow(current: string | undefined) {
    const row = useRef<HTMLElement>(null);
    useEffect(() => {
        const link = row.current!.querySelector<HTMLElement>('[aria-current]');
        if (link)
            row.current!.scrollLeft = link.offsetLeft - (row.current!.clientWidth - link.offsetWidth) / 2;
    }, [current]);
    return row;
}

export function Tabs({ label, tabs }: { label: string; tabs: Tab[] }) {
    const row = useTabRow(tabs.find((tab) => tab.current)?.href);
    return (
        <nav class="tabs" aria-label={label} ref={row}>
            {tabs
                .filter(({ href }) => hasPlace(href))
                .map((tab) => (
                    <a key={tab.href} href={tab.href} aria-current={tab.current ? 'page' : undefined}>
                        {tab.label}
                    </a>
                ))}
        </nav>
    );
}

export function Card({ title, action, children }: { title?: string; action?: ComponentChildren } & Children) {
    return (
        <section class="card">
            {title && (
                <header>
                    <h2>{title}</h2>
                    {action}
                </header>
            )}
            {children}
        </section>
    );
}

/** Names and values. Leaves out the names that have no value. */
export function Facts({ facts }: { facts: [string, ComponentChildren][] }) {
    const known = facts.filter(([, value]) => value || value === 0);
    return <dl class="facts">{known.flatMap(([name, value]) => [<dt>{name}</dt>, <dd>{value}</dd>])}</dl>;
}

/** A bar for a share from 0 to 1. The children give the figure as text. */
export function Meter({ share, children }: { share: number } & Children) {
    return (
        <span class={isFull('memory', share) || isFull('storage', share) ? 'meter hot' : 'meter'}>
            <i style={{ backgroundSize: `${Math.round(share * 100)}% 100%` }} />
            {children}
        </span>
    );
}

export { Tags } from './tags';

/** Says what would be here. The children offer the action that makes it. */
export function Empty({ title, text, children }: { title: string; text?: string } & Children) {
    return (
        <div class="empty">
            <h2>{title}</h2>
            {text && <p>{text}</p>}
            {children}
        </div>
    );
}

export function Failure({ error, retry }: { error: unknown; retry?: () => void }) {
    return (
        <div class="alert" role="alert">
            <span class="grow">{describeError(error)}</span>
            {retry && <Button onClick={retry}>{t('retry')}</Button>}
        </div>
    );
}

/** Grey rows. The style sheet shows them only after 150 ms. */
export function Skeleton() {
    return <div class="skeleton" role="progressbar" aria-label={t('loading')} />;
}

/** Shows the result of useApi(): grey rows, the error, or what the child function makes of the data. */
export function Loaded<T>({
    from,
    children,
}: {
    from: Loading<T>;
    children: (data: T) => ComponentChildren;
}) {
    return (
        <>
            {from.error !== undefined && <Failure error={from.error} retry={from.reload} />}
            {from.data !== undefined ? children(from.data) : from.error === undefined && <Skeleton />}
        </>
    );
}

export interface Column<Row> {
    title: string;
    cell: (row: Row) => ComponentChildren;
    /** A phone leaves the column out. */
    minor?: boolean;
}

/** A table for up to some hundred rows. Longer lists use <Rows>. */
export function Table<Row>(props: { label: string; columns: Column<Row>[]; rows: Row[]; empty?: string }) {
    const { label, columns, rows, empty } = props;
    const classOf = (column: Column<Row>) => (column.minor ? 'desktop' : undefined);
    if (!rows.length && empty) return <p class="muted">{empty}</p>;
    return (
        <div class="table" role="group" aria-label={label} tabIndex={0}>
            <table>
                <thead>
                    <tr>
                        {columns.map((column) => (
                            <th class={classOf(column)}>{column.title}</th>
                        ))}
                    </tr>
                </thead>
                <tbody>
                    {rows.map((row) => (
                        <tr>
                            {columns.map((column) => (
                                <td class={classOf(column)}>{column.cell(row)}</td>
                            ))}
                        </tr>
                    ))}
                </tbody>
            </table>
        </div>
    );
}
