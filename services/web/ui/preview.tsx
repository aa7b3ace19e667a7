// Turns the server's preview of a call into the question before it.
import { signal, type Signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import { ApiError, describeError, request } from '../app/api';
import { say } from '../app/messages';
import { runEach } from '../core/bulk';
import type { Params } from '../core/request';
import type { Preview, PreviewItem } from '../gen/api';
import { t } from '../texts/preview';
import { formatBytes, formatTime } from '../words/format';
import type { Question } from './dialog';

const CALLS_AT_ONCE = 4;
const PARTS = ['lost', 'recoverable', 'changes'] as const;
const LINES_MAX = 12;
/** With more lines, the question for several calls shows only how many there are of each kind. */
const UNFOLDED_MAX = 8;
const FOLDED_MAX = 500;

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
function consequencesOf(made: Preview[], unknown: string[], isMany: boolean): Partial<Question> {
    const items = (part: keyof Preview) => made.flatMap((preview) => preview[part] ?? []);
    const ids = new Set([...items('lost'), ...items('changes')].flatMap(({ vmid }) => vmid ?? []));
    const isFolded = isMany && PARTS.flatMap(items).length > UNFOLDED_MAX;
    const lines = (part: keyof Preview) => [
        ...(part === 'lost' ? unknown : []),
        ...items(part).map((item) => describe(item, isMany || ids.size > 1)),
    ];
    const summaryOf = (part: keyof Preview) => {
        const bytes = items(part).reduce((sum, { size = 0 }) => sum + size, 0);
        return [t('items', { count: lines(part).length }), bytes > 0 && formatBytes(bytes)]
            .filter(Boolean)
            .join(', ');
    };
    const each = <T,>(make: (part: keyof Preview) => T) =>
        Object.fromEntries(PARTS.map((part) => [part, make(part)]));
    return {
        ...each((part) => shorten(lines(part), isFolded ? FOLDED_MAX : LINES_MAX)),
        summaries: isFolded ? each(summaryOf) : undefined,
    };
}

/** Proxmox VE refuses the parameter. */
function lacksPreview(error: unknown): boolean {
    return error instanceof ApiError && (error.status === 501 || 'preview' in error.fields);
}

async function readQuestion(
    { calls, name, hasOthers }: Previewed,
    params: Params,
): Promise<Partial<Question>> {
    const previews: Preview[] = [];
    const failures = await runEach([...calls.entries()], CALLS_AT_ONCE, async ([index, call]) => {
        previews[index] = (await call({ ...params, preview: 1 })) as Preview;
    });
    const isDenied = (error: unknown) => error instanceof ApiError && error.status === 403;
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
    const consequences = consequencesOf(made, [...new Set(unknown)], calls.length > 1);
    return {
        ...consequences,
        refusals: shorten(refusals),
        refused,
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
    const toggle = (name: string, isOn: boolean) =>
        setChosen(isOn ? [...chosen, name] : chosen.filter((other) => other !== name));
    return (
        <>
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

/** Returns the parts of a question for ask() or a section. The previews begin when the question opens. */
export function previewed(spec: Previewed): Pick<Question, 'lost' | 'live' | 'fields'> {
    const live = signal<Partial<Question>>({ blocked: true });
    return { lost: [], live, fields: <PreviewFields key={spec} {...{ spec, live }} /> };
}

/** The same for one request. */
export function previewedRequest(method: string, params: Params, name: string, options?: PreviewedOption[]) {
    return previewed({ calls: [(more) => request(method, { ...params, ...more })], name, options });
}

/** Returns the removal of a section's row by one call. */
export function previewedRemoval(name: string, call: Previewed['calls'][number]) {
    return { ...previewed({ calls: [call], name }), call: () => call({}) };
}
