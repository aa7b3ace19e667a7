// The state of a form: its values, the request that they make, and the result of sending it.
import { h, type ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { ApiError, describeError, englishOf, failedFor, request, watchAction } from '../app/api';
import { refresh } from '../app/live';
import { lacks } from '../app/rights';
import { notifyDone, waitForTask } from '../app/tasks';
import { changes, filled, opposite, overtaken, restoring } from '../core/form-request';
import { fieldOf, toText, toValues, type Fields, type Values } from '../core/schema';
import { parseUpid, placeOfTask } from '../core/task';
import type { Method } from '../gen/api';
import { ask, Cancelled, type Question } from '../ui/dialog';
import type { NoteProps } from '../ui/note';
import { notifyError } from '../ui/notices';
import { t as common } from '../texts/common';
import { t } from '../texts/forms';
import type { Choice } from './choices';
import { noteChange, runChange, type Row } from './data';
import { useDraft, type Draft } from './draft';
import { findSlips } from './form-checks';
import { contentOf, convertSizes, derive, inputsOf, type Derived } from './form-values';
import type { InputProps } from './input';
import { labelOf, schemaOf } from './schema';

export interface FormNote extends NoteProps {
    /** The form cannot be sent while it has this note. */
    blocks?: boolean;
    /** It stands above the inputs, because the user should read it before filling them. */
    leads?: boolean;
    /** It stands below this input. */
    at?: string;
}

export interface FormSpec {
    /** A verb and a path, such as "POST /storage". */
    method: string;
    /** The heading, and the name of the action in notices. */
    title: string;
    /** Returns the notice of a success, such as "Storage data added". */
    done?: (params: Values) => string | undefined;
    /** The text of the button; by default "Save". */
    verb?: string;
    /** Replaces `verb` where it depends on the values. */
    verbFor?: (values: Values) => string;
    /** Parameters that the form sends but does not show. */
    fixed?: Record<string, string | number>;
    /** What the permission of the method depends on beyond its parameters; see core/handler-rules.ts. */
    facts?: Derived<Values>;
    /** Proposed values. */
    initial?: Derived<Values>;
    /** The values of the thing that the form edits. The form then sends only the changes. */
    current?: Values;
    /** Reads the thing again, for its new digest. With it, the notice offers to undo an edit. */
    reread?: () => Promise<Row>;
    /** An edit of one of these inputs has no undo. */
    irreversible?: string[];
    /** The inputs to show first; a form shows at most eight. The others are under "Advanced". */
    first?: string[];
    /** Sorts the inputs under "Advanced" into groups. */
    advancedGroups?: (names: string[]) => { title: string; names: string[] }[];
    /** The only inputs to show. With `first`, the rest of them is under "Advanced". */
    only?: string[];
    /** Parameters without an input. The form still sends their proposed values. */
    hide?: string[];
    /** Returns the inputs that do not apply to the values. The form neither shows nor sends them. */
    absent?: (values: Values) => string[];
    /** Property strings that get an input for each part, such as "net0.bridge". */
    spread?: string[];
    /** The only values of an input. */
    choices?: Derived<Record<string, Choice[]>>;
    /** Values to offer beside any typed text. */
    suggestions?: Derived<Record<string, Choice[]>>;
    labels?: Record<string, string>;
    /** Replaces the help of an input; '' shows none. */
    help?: Record<string, string>;
    /** Says in words what holds while an input is empty. */
    effective?: Derived<Values>;
    /** Functions that draw an input in place of the generated one. */
    controls?: Record<string, (input: InputProps, values: Values) => ComponentChildren>;
    /** Says what cannot work or is risky. A cure can change inputs with set(). */
    notes?: (values: Values, set: FormState['set']) => (FormNote | false | undefined)[];
    /** The button is red. */
    destroys?: boolean;
    /** Inputs that are not parameters. toRequest() turns them into parameters. */
    extra?: Fields;
    toRequest?: (values: Values) => Values;
    /** The input that shows the error of a parameter, where their names differ. */
    errorsAt?: Record<string, string>;
    /** Returns the inputs that these values need, although the method does not. */
    needed?: (values: Values) => string[];
    /** Asks before the form sends a request that loses something. The boxes of a preview add parameters. */
    question?: (params: Values) => Question | undefined;
    /** Replaces the plain call of the method. */
    send?: (params: Values, values: Values) => Promise<unknown>;
    /** Returns a second request that the values need. The edit then has no undo. */
    followUp?: (values: Values) => { method: string; params: FormSpec['fixed'] & object } | undefined;
    /** Keeps the form open until the task ends, and shows the task's error in it. */
    wait?: boolean;
    /** Shows below the first inputs what their values would do. */
    preview?: (values: Values) => ComponentChildren;
    /** Shows the answer in the form, which then stays open. */
    result?: (answer: unknown, params: Values) => ComponentChildren;
    /** The result has a secret that the server gives only once. It takes the place of the inputs and of the button. */
    once?: boolean;
    /** Reports the node that the form has chosen, so that its owner can load the choices for it. */
    onNode?: (node: string) => void;
    onDone?: (answer: unknown, params: Values, values: Values) => void;
}

export interface Problem {
    /** The server's words, if the page shows a translation. */
    english?: string;
    message: string;
    /** The reasons by the name of the input. */
    reasons: Record<string, string>;
    /** The form has found them itself, so each stands at an input. */
    isOwn?: boolean;
}

export interface FormState {
    spec: FormSpec;
    fields: Fields;
    values: Values;
    choices: Record<string, Choice[]>;
    params: Values;
    /** The sizes that the user has typed with a unit. `values` has them in the unit of their parameter. */
    typed: Values;
    /** The inputs that do not apply. */
    absent: string[];
    notes: FormNote[];
    /** The inputs with a value from a draft. */
    restored: string[];
    problem?: Problem;
    /** Counts the failed attempts, so that each one can move the focus. */
    failures: number;
    busy: boolean;
    /** The address of the log of the task that the form started. */
    log?: string;
    answer?: { data: unknown; params: Values };
    set: (name: string, value: string) => void;
    submit: () => Promise<void>;
    discard: () => void;
    /** Takes all edits out of the form. */
    reset: () => void;
}

function fixedValues(spec: FormSpec): Values {
    return Object.fromEntries(Object.entries(spec.fixed ?? {}).map(([name, value]) => [name, String(value)]));
}

function paramsOf(spec: FormSpec, current: Values | undefined, values: Values): Values {
    const { fields } = schemaOf(spec.method);
    const wanted = spec.toRequest?.(values) ?? values;
    const known = Object.fromEntries(Object.entries(wanted).filter(([name]) => fieldOf(fields, name)));
    const digest: Values = current?.digest && fields.digest ? { digest: current.digest } : {};
    return {
        ...fixedValues(spec),
        ...(current ? changes(fields, current, known) : filled(known)),
        ...digest,
    };
}

function send(spec: FormSpec, params: Values, values: Values = {}): Promise<unknown> {
    if (spec.send) return spec.send(params, values);
    const { fields } = schemaOf(spec.method);
    const missing = [...spec.method.matchAll(/\{(.+?)\}/g)]
        .map((match) => match[1])
        .filter((name) => !params[name]);
    if (missing.length > 0) {
        const reasons = Object.fromEntries(missing.map((name) => [name, t('valueMissing')]));
        return Promise.reject(new ApiError(400, t('incomplete'), reasons));
    }
    const items = (name: string, value: string) => (fields[name]?.list ? value.trimEnd().split('\n') : value);
    const entries = Object.entries(params).map(([name, value]) => [name, items(name, value)]);
    return request(spec.method, Object.fromEntries(entries));
}

/** The input has the user's value, and the note shows the other. */
function overruledNotes(draft: Draft, seen: Values = {}): FormNote[] {
    return draft.overruled.map((name) => ({
        text: h(
            'span',
            { class: 'user-text' },
            t('draftOverruled', { label: labelOf(name), value: seen[name] || t('notSet') }),
        ),
        cure: { label: t('keepMine'), run: () => draft.insist(name) },
        blocks: true,
        leads: true,
    }));
}

/** Says why the user may not send these values. */
function rightsNote(spec: FormSpec, params: Values, values: Values): FormNote | undefined {
    const next = spec.followUp?.(values);
    const facts = { ...derive(spec.facts, values), before: spec.current };
    const text =
        lacks(spec.method as Method, { ...params, ...facts }) ??
        (next && lacks(next.method as Method, { ...next.params, ...facts }));
    return text ? { text, blocks: true } : undefined;
}

/** Tells whether an edit changes anything. */
export function hasChanges(spec: FormSpec, params: Values): boolean {
    return Object.keys(params).some((name) => name !== 'digest' && !Object.hasOwn(spec.fixed ?? {}, name));
}

async function sendAll(spec: FormSpec, params: Values, values: Values): Promise<unknown> {
    const next = spec.followUp?.(values);
    if (!next) return send(spec, params, values);
    const first = hasChanges(spec, params) ? await send(spec, params, values) : undefined;
    await waitForTask(first);
    const second = request(next.method, next.params);
    const done = !spec.current && (spec.done?.(params) ?? (spec.once && spec.title));
    // The new entry exists now, so sending the form again could only fail.
    const last = await (done
        ? second.catch((error) => notifyError(error, t('partlyDone', { done })))
        : second);
    return spec.once ? first : last;
}

function isReversible(spec: FormSpec, before: Values | undefined, values: Values): boolean {
    const isEdited = (name: string) => (values[name] ?? '') !== (before?.[name] ?? '');
    return !spec.followUp?.(values) && !spec.irreversible?.some(isEdited);
}

/** The undo carries the digest of the new state, so it fails if somebody has changed the thing since. */
async function undoOf(spec: FormSpec, before: Values | undefined, values: Values) {
    const { fields } = schemaOf(spec.method);
    if (!isReversible(spec, before, values)) return undefined;
    const back = before && spec.reread && opposite(fields, before, spec.toRequest?.(values) ?? values);
    const now = back && (await spec.reread?.().catch(() => undefined));
    if (!back || !now || Object.keys(back).length === 0) return undefined;
    // Only a digest proves that all differences come from this edit.
    const complete = before.digest && fields.digest ? restoring(fields, before, toValues(now)) : back;
    if (!complete || Object.keys(complete).length === 0) return undefined;
    const digest = filled({ digest: fields.digest ? toText(now.digest) : '' });
    const label = `${common('undo')} · ${spec.title}`;
    return () => void runChange(label, send(spec, { ...fixedValues(spec), ...complete, ...digest }));
}

function problemOf(spec: FormSpec, error: unknown): Problem {
    const all = error instanceof ApiError ? Object.entries(error.fields) : [];
    // A reason without an input is not worth repeating.
    const found = all.filter(
        ([name, reason]) =>
            !spec.hide?.includes(name) ||
            spec.errorsAt?.[name] ||
            reason.trim() !== (error as ApiError).message.trim(),
    );
    const firstPart = (name: string) => spec.first?.find((input) => input.startsWith(`${name}.`));
    const inputOf = (name: string) => spec.errorsAt?.[name] ?? firstPart(name) ?? name;
    const reasons = found.map(([name, reason]) => [inputOf(name), reason.trim()]);
    const own =
        (error as ApiError).blamesInput && found.length > 0 ? t('checkInputs') : (error as ApiError).message;
    return {
        message: all.length > 0 ? own : describeError(error),
        reasons: Object.fromEntries(reasons),
        english: englishOf(error),
    };
}

/** After somebody else's change, the next attempt gets the new digest, unless it would overwrite that change. */
async function conflictOf(spec: FormSpec, seen: Values | undefined, params: Values, error: unknown) {
    if (!seen || !params.digest || !failedFor(error, 'ABORTED')) return undefined;
    const now = toValues((await spec.reread?.().catch(() => undefined)) ?? {});
    if (!now.digest || now.digest === params.digest) return undefined;
    const names = overtaken(params, seen, now).filter((name) => !Object.hasOwn(spec.fixed ?? {}, name));
    if (names.length === 0) return { message: t('othersChanged'), digest: now.digest };
    return { message: t('sameChanged', { names: names.map(labelOf).join(', ') }) };
}

/** A task may end after the user has left its form. Its end must not close or open anything then. */
function useShown(): { current: boolean } {
    const shown = useRef(true);
    useEffect(() => () => void (shown.current = false), []);
    return shown;
}

function useProblem() {
    const [problem, setProblem] = useState<Problem>();
    const [failures, setFailures] = useState(0);
    const fail = (found: Problem) => {
        setProblem(found);
        setFailures((count) => count + 1);
    };
    /** Drops the reason of one input, or the whole problem. */
    const forget = (name?: string) => {
        if (name === undefined) return setProblem(undefined);
        if (problem?.reasons[name] === undefined) return;
        const { [name]: _, ...reasons } = problem.reasons;
        setProblem(Object.keys(reasons).length > 0 ? { ...problem, reasons } : undefined);
    };
    return { problem, failures, fail, forget };
}

export function useForm(spec: FormSpec): FormState {
    const fields = inputsOf(spec);
    const draft = useDraft(spec, fields);
    const shown = useShown();
    const [seen] = useState(spec.current); // an edit refers to the state that the user saw
    const [digest, setDigest] = useState<string>(); // of a later state, which an undo must not take back
    const current = seen && digest ? { ...seen, digest } : seen;
    const { problem, failures, fail, forget } = useProblem();
    const [busy, setBusy] = useState(false);
    const [log, setLog] = useState<string>();
    const [last, setAnswer] = useState<FormState['answer']>();
    const { edits, typed } = convertSizes(draft.edits);
    const { values, absent } = contentOf(spec, fields, current, edits);
    const params = paramsOf(spec, current, values);
    useEffect(() => spec.onNode?.(params.node ?? ''), [params.node]);

    // The answer to a question holds only for the inputs that asked it.
    const isStale = spec.method.startsWith('GET') && JSON.stringify(last?.params) !== JSON.stringify(params);
    const answer = isStale ? undefined : last;

    const finish = async (data: unknown, action?: string) => {
        const task = parseUpid(data);
        const link = task ? placeOfTask(task.upid) : undefined;
        setLog(link);
        const warned = spec.wait && (await waitForTask(data));
        draft.discard();
        if (task && !spec.wait) {
            void runChange(spec.title, Promise.resolve(data), undefined, spec.done?.(params));
        } else if (!spec.method.startsWith('GET')) {
            const [undo] = await Promise.all([undoOf(spec, digest ? undefined : seen, values), refresh()]);
            const actions = isReversible(spec, seen, values) ? [task?.upid ?? action] : [];
            if (!spec.result) notifyDone(spec.title, { link, undo, warned, actions }, spec.done?.(params));
        }
        setAnswer({ data, params });
        if (shown.current) spec.onDone?.(data, params, values);
    };
    const submit = async () => {
        if (busy || notes.some((note) => note.blocks)) return;
        if (current && spec.reread && !hasChanges(spec, params) && !spec.followUp?.(values)) {
            draft.discard();
            return spec.onDone?.(null, params, values);
        }
        const reasons = findSlips(content);
        if (Object.keys(reasons).length > 0) return fail({ message: t('checkInputs'), reasons, isOwn: true });
        const question = spec.question?.(params);
        const agreed = question && (await ask(question));
        if (agreed === null) return;
        const chosen = agreed && question.live ? (Object.fromEntries(agreed) as Values) : {};
        setBusy(true);
        setAnswer(undefined);
        const actionOf = watchAction();
        try {
            await finish(await sendAll(spec, { ...params, ...chosen }, values), actionOf());
            forget();
        } catch (error) {
            if (error instanceof Cancelled) return setBusy(false);
            if (!shown.current) notifyError(error, spec.title);
            const conflict = await conflictOf(spec, seen, params, error);
            if (conflict?.digest) setDigest(conflict.digest);
            fail(conflict ? { message: conflict.message, reasons: {} } : problemOf(spec, error));
        }
        setBusy(false);
        noteChange(); // a refused request may have left a pending change
    };
    const set = (name: string, value: string) => {
        draft.set(name, value);
        forget(name);
    };
    const choices = derive(spec.choices, values) ?? {};
    const notes = [
        ...(spec.notes?.(values, set) ?? []),
        ...overruledNotes(draft, seen),
        rightsNote(spec, params, values),
    ].filter((note): note is FormNote => Boolean(note));
    const { discard, reset, restored } = draft;
    const content = { spec, fields, values, choices, params, absent, notes, restored };
    return { ...content, typed, problem, failures, busy, log, answer, set, submit, discard, reset };
}
