// Turns the server's preview of a call into the question before it.
import { signal, type Signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import { ApiError, describeError, request, type RequestOptions } from '../app/api';
import { refresh } from '../app/live';
import { say } from '../app/messages';
import { runEach } from '../core/bulk';
import type { Params } from '../core/request';
import type { Preview, PreviewItem } from '../gen/api';
import { t } from '../texts/preview';
import { formatBytes, formatTime } from '../words/format';
import { ask, type Question } from './dialog';

const CALLS_AT_ONCE = 4;
const PARTS = ['lost', 'recoverable', 'changes'] as const;
const LINES_MAX = 12;
/** With more lines, the question for several calls shows only how many there are of each kind. */
const UNFOLDED_MAX = 8;
const FOLDED_MAX = 500;
const DIGEST = 'preview-digest';
const REMEMBERED_MAX = 5000;

type Part = (typeof PARTS)[number];
type Wording = Pick<Question, 'title' | 'verb'> & Pick<Previewed, 'name' | 'isLong'>;

/** The words of the questions that the user has agreed to, by the digests of their previews. */
const wordings = new Map<string, Wording>();
/** Several calls may be refused at once, and the page shows one question at a time. */
let lastQuestion: Promise<unknown> = Promise.resolve();

export interface PreviewedOption {
    /** The name of a boolean parameter. */
    name: string;
    label: string;
    checked?: boolean;
}

export interface Previewed {
    /** Each makes one of the calls, with these further parameters. */
    calls: ((params: Params) => Promise<unknown>)[];
    /** The user must type it if something is lost for good. */
    name: string;
    /** Boxes. The question follows them. */
    options?: PreviewedOption[];
    fields?: ComponentChildren;
    /** The parameters that these fields set. The question follows them too. */
    params?: Signal<Params>;
    /** The action also makes calls without a preview, so the refusal of all of these does not end it. */
    hasOthers?: boolean;
    /** The question shows hundreds of lines, where others show a dozen. */
    isLong?: boolean;
    /** A preview that fails refuses the call, with its error. */
    needsPreview?: boolean;
}

function describe(item: PreviewItem, withId: boolean): string {
    const { code, source, cause, vmid, size, time, until } = item;
    const values = {
        name: item.name ?? '',
        vmid: vmid ?? '',
        volid: item.volid ?? '',
        before: item.before ?? t('unset'),
        after: item.after ?? t('unset'),
        time: formatTime(time ?? 0),
        until: formatTime(until ?? 0),
    };
    const known = (key: string) => t.has(key) && t(key as Parameters<typeof t>[0], values);
    const thing = known(code === 'state' && time ? 'item-state-since' : `item-${code}`);
    if (!thing) return item.text ?? '';
    const way = source ? known(`source-${source}`) : code === 'disk' && t('noBackup');
    const parts = [size ? `${thing} (${formatBytes(size)})` : thing, way, !source && known(`cause-${cause}`)];
    return `${withId && vmid ? `${vmid}: ` : ''}${parts.filter(Boolean).join(' · ')}`;
}

function shorten(lines: string[], max = LINES_MAX): string[] {
    const rest = lines.length - max;
    return rest > 1 ? [...lines.slice(0, max), t('more', { count: rest })] : lines;
}

/** `unknown` are the sentences about calls without a preview. They count as losses. */
function consequencesOf(
    made: Preview[],
    unknown: string[],
    isMany: boolean,
    isLong = false,
): Partial<Question> {
    const items = (part: Part) => made.flatMap((preview) => preview[part] ?? []);
    const ids = new Set([...items('lost'), ...items('changes')].flatMap(({ vmid }) => vmid ?? []));
    const isFolded = isMany && PARTS.flatMap(items).length > UNFOLDED_MAX;
    const lines = (part: Part) => [
        ...(part === 'lost' ? unknown : []),
        ...items(part).map((item) => describe(item, isMany || ids.size > 1)),
    ];
    const summaryOf = (part: Part) => {
        const bytes = items(part).reduce((sum, { size = 0 }) => sum + size, 0);
        return [t('items', { count: lines(part).length }), bytes > 0 && formatBytes(bytes)]
            .filter(Boolean)
            .join(', ');
    };
    const each = <T,>(make: (part: Part) => T) => Object.fromEntries(PARTS.map((part) => [part, make(part)]));
    return {
        ...each((part) => shorten(lines(part), isFolded || isLong ? FOLDED_MAX : LINES_MAX)),
        summaries: isFolded ? each(summaryOf) : undefined,
    };
}

/** Proxmox VE refuses the parameter. */
export function lacksPreview(error: unknown): boolean {
    return error instanceof ApiError && (error.status === 501 || 'preview' in error.fields);
}

async function readQuestion(
    { calls, name, hasOthers, isLong, needsPreview }: Previewed,
    params: Params,
): Promise<Partial<Question>> {
    const previews: Preview[] = [];
    const failures = await runEach([...calls.entries()], CALLS_AT_ONCE, async ([index, call]) => {
        previews[index] = (await call({ ...params, preview: 1 })) as Preview;
    });
    const isDenied = (error: unknown) => needsPreview || (error instanceof ApiError && error.status === 403);
    const errors = failures.map(({ error }) => error);
    const unknown = errors
        .filter((error) => !isDenied(error))
        .map((error) =>
            lacksPreview(error) ? t('noPreview') : t('unknown', { reason: describeError(error) }),
        );
    const refusals = [
        ...errors.filter(isDenied).map(describeError),
        ...previews.flatMap((preview) =>
            preview.refusals?.length ? say(preview.refusals[0].text ?? '') : [],
        ),
    ];
    const refused = [
        ...failures.filter(({ error }) => isDenied(error)).map(({ item: [index] }) => index),
        ...previews.flatMap((preview, index) => (preview.refusals?.length ? index : [])),
    ];
    // A refused call among several is left out, so it loses nothing.
    const made = previews.filter((_, index) => calls.length === 1 || !refused.includes(index));
    const consequences = consequencesOf(made, [...new Set(unknown)], calls.length > 1, isLong);
    return {
        ...consequences,
        refusals: shorten(refusals),
        refused,
        digests: previews.map(({ digest }) => digest),
        typeName: consequences.lost?.length ? name : undefined,
        blocked: refusals.length === calls.length && !hasOthers,
    };
}

function PreviewFields({ spec, live }: { spec: Previewed; live: Signal<Partial<Question>> }) {
    const options = spec.options ?? [];
    const [chosen, setChosen] = useState(() =>
        options.filter(({ checked }) => checked).map(({ name }) => name),
    );
    const own = spec.params?.value;
    const [isReading, setReading] = useState(true);
    useLayoutEffect(() => {
        let isCurrent = true;
        setReading(true);
        live.value = { ...live.peek(), blocked: true };
        const params = { ...own, ...Object.fromEntries(chosen.map((name) => [name, 1])) };
        void readQuestion(spec, params).then((question) => {
            if (!isCurrent) return;
            live.value = question;
            setReading(false);
        });
        return () => (isCurrent = false);
    }, [spec, live, chosen, own]);
    const digest = spec.calls.length === 1 && live.value.digests?.[0];
    const toggle = (name: string, isOn: boolean) =>
        setChosen(isOn ? [...chosen, name] : chosen.filter((other) => other !== name));
    return (
        <>
            {digest && <input type="hidden" name={DIGEST} value={digest} />}
            {spec.fields}
            {options.length > 0 && (
                <div>
                    {options.map(({ name, label }) => (
                        <label class="check">
                            <input
                                type="checkbox"
                                name={name}
                                value="1"
                                checked={chosen.includes(name)}
                                onChange={(event) => toggle(name, event.currentTarget.checked)}
                            />
                            {label}
                        </label>
                    ))}
                </div>
            )}
            {isReading && (
                <p class="muted" role="status">
                    {t('reading')}
                </p>
            )}
        </>
    );
}

/** Returns the parameter that binds a call to its preview. If the server refuses it, the second question has these words. */
export function bindTo(digest: string | undefined, wording?: Wording): Params {
    if (!digest) return {};
    if (wording) wordings.set(digest, wording);
    if (wordings.size > REMEMBERED_MAX) wordings.delete(wordings.keys().next().value!);
    return { [DIGEST]: digest };
}

/** The same for a call of an answered question. For a single call, the answer of ask() has this parameter too. */
export function bound({ live }: Pick<Question, 'live'>, index = 0): Params {
    return bindTo(live?.peek().digests?.[index]);
}

/** Returns the parts of a question for ask() or a section. The previews begin when the question opens. */
export function previewed(spec: Previewed): Pick<Question, 'lost' | 'live' | 'fields' | 'onAgree'> {
    const live = signal<Partial<Question>>({ blocked: true });
    const onAgree = ({ title, verb, digests = [] }: Question) => {
        for (const digest of digests) bindTo(digest, { title, verb, name: spec.name, isLong: spec.isLong });
    };
    return { lost: [], live, onAgree, fields: <PreviewFields key={spec} {...{ spec, live }} /> };
}

/** The same for one request. */
export function previewedRequest(method: string, params: Params, name: string, options?: PreviewedOption[]) {
    return previewed({ calls: [(more) => request(method, { ...params, ...more })], name, options });
}

/** Returns the removal of a section's row by one call. */
export function previewedRemoval(name: string, call: Previewed['calls'][number]) {
    const question = previewed({ calls: [call], name });
    return { ...question, call: () => call(bound(question)) };
}

async function askOnceMore(method: string, { [DIGEST]: digest, ...params }: Params, options: RequestOptions) {
    const call = (more: Params) => request<Preview>(method, { ...params, ...more }, options);
    const [{ refusals = [] }] = await Promise.all([call({ preview: 1 }), refresh()]);
    const subject = options.subject?.();
    if (refusals.length > 0) throw new Error(say(refusals[0].text ?? ''));
    const { title, verb, name, isLong } = wordings.get(String(digest)) ?? {
        title: t('goOnQuestion'),
        verb: t('goOn'),
        name: t('goOn'),
    };
    const question = previewed({ calls: [call], name: subject?.name ?? name, isLong });
    const words = { title: subject ? `${verb} · ${subject.label}` : title, verb, text: t('changedSince') };
    // Without a new digest, the call would be bound to nothing.
    return (await ask({ ...words, ...question })) && question.live?.peek().digests?.[0]
        ? bound(question)
        : undefined;
}

/** Shows the new preview of a call whose digest was refused. Resolves to the new digest, or to undefined after Cancel. */
export function askAgain(
    method: string,
    params: Params,
    options: RequestOptions,
): Promise<Params | undefined> {
    const answer = lastQuestion.then(() => askOnceMore(method, params, options));
    lastQuestion = answer.catch(() => {});
    return answer;
}
