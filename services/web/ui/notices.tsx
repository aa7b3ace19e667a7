// Short notices in the corner. An error stays until the user closes it, but it soon folds into the status bar.
import { signal } from '@preact/signals';
import { describeError, englishOf } from '../app/api';
import { path } from '../app/router';
import { t } from '../texts/common';
import { Icon } from './icon';

const SHOWN_MS = 8000;
const FOLD_MS = 30_000;
/** A younger notice may tell why the place has changed. */
const YOUNG_MS = 3000;
const MAX_NOTICES = 4;

export interface NoticeOptions {
    /** The address of a task's log. */
    link?: string;
    /** A link to what the user may want next. */
    offer?: { label: string; href: string };
    undo?: () => void;
    /** The button Undo appears when this resolves to a function. */
    laterUndo?: Promise<(() => void) | undefined>;
    retry?: () => void;
    failed?: boolean;
    /** The work has ended with warnings. */
    warned?: boolean;
    details?: string[];
    /** The server's words for a translated error. */
    english?: string;
    /** The action. A later notice about it replaces one of a failure. */
    subject?: string;
}

interface Notice extends NoticeOptions {
    id: number;
    text: string;
    atMs: number;
    isFolded?: boolean;
}

const notices = signal<Notice[]>([]);
let lastId = 0;

function dismiss(id: number): void {
    notices.value = notices.peek().filter((notice) => notice.id !== id);
}

function fold(isOld: (notice: Notice) => boolean): void {
    const stays = (notice: Notice) => notice.failed || notice.warned;
    notices.value = notices
        .peek()
        .map((notice) => (stays(notice) && isOld(notice) ? { ...notice, isFolded: true } : notice));
}

path.subscribe(() => fold(({ atMs }) => Date.now() - atMs > YOUNG_MS));

/** Returns the function that removes the notice. */
export function notify(text: string, options: NoticeOptions = {}): () => void {
    const id = ++lastId;
    const others = notices
        .peek()
        .filter(({ failed, subject }) => !(failed && subject && subject === options.subject));
    notices.value = [...others, { id, text, atMs: Date.now(), ...options }].slice(-MAX_NOTICES);
    void options.laterUndo?.then((undo) => {
        notices.value = notices.peek().map((notice) => (notice.id === id ? { ...notice, undo } : notice));
    });
    if (options.failed || options.warned) setTimeout(() => fold((notice) => notice.id === id), FOLD_MS);
    else setTimeout(() => dismiss(id), SHOWN_MS);
    return () => dismiss(id);
}

export function notifyError(error: unknown, label?: string, link?: string): void {
    notify(label ? `${label}: ${describeError(error)}` : describeError(error), {
        failed: true,
        link,
        subject: label,
        english: englishOf(error),
    });
}

/** After an upgrade, an old page asks for files that are gone. */
export function notifyStalePage(): void {
    notify(t('stalePage'), { failed: true, retry: () => location.reload() });
}

export function InEnglish({ text }: { text?: string }) {
    if (!text) return null;
    return (
        <details class="in-english">
            <summary>{t('inEnglish')}</summary>
            <span lang="en">{text}</span>
        </details>
    );
}

function NoticeBox({ notice }: { notice: Notice }) {
    const closeAnd = (action?: () => void) => () => {
        dismiss(notice.id);
        action?.();
    };
    return (
        <div class={`notice ${notice.failed ? 'failed' : ''}`}>
            {(notice.failed || notice.warned) && <Icon name="warning" />}
            <div class="grow">
                {notice.text}
                <InEnglish text={notice.english} />
                {notice.details && (
                    <ul tabIndex={0}>
                        {notice.details.map((line) => (
                            <li>{line}</li>
                        ))}
                    </ul>
                )}
            </div>
            {notice.link && (
                <a href={notice.link} onClick={closeAnd()}>
                    {t('showLog')}
                </a>
            )}
            {notice.offer && (
                <a href={notice.offer.href} onClick={closeAnd()}>
                    {notice.offer.label}
                </a>
            )}
            {notice.undo && <button onClick={closeAnd(notice.undo)}>{t('undo')}</button>}
            {notice.retry && <button onClick={closeAnd(notice.retry)}>{t('retry')}</button>}
            <button aria-label={t('close')} onClick={closeAnd()}>
                <Icon name="x" />
            </button>
        </div>
    );
}

/** Shows the folded notices again. */
export function FoldedNotices() {
    const count = notices.value.filter(({ isFolded }) => isFolded).length;
    const unfold = () => (notices.value = notices.value.map((notice) => ({ ...notice, isFolded: false })));
    if (count === 0) return null;
    return (
        <button class="btn folded-notices" onClick={unfold}>
            <Icon name="warning" tone="bad" />
            {t('foldedNotices', { count })}
        </button>
    );
}

/** Without a status bar, the folded notices stay in the corner. */
export function NoticeHost({ hasStatusBar }: { hasStatusBar?: boolean }) {
    return (
        <div class="notices" role="status" aria-atomic="false">
            {!hasStatusBar && <FoldedNotices />}
            {notices.value.map((notice) => !notice.isFolded && <NoticeBox key={notice.id} notice={notice} />)}
        </div>
    );
}
