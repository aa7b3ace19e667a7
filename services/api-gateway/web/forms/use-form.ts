// The state of a form: its values, the request that they make, and the result of sending it.
import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { ApiError, describeError, request } from '../app/api';
import { refresh } from '../app/live';
import { waitForTask } from '../app/tasks';
import { changes, filled, opposite } from '../core/form-request';
import { fieldOf, toText, type Fields, type Values } from '../core/schema';
import { parseUpid, placeOfTask } from '../core/task';
import { confirm, type Question } from '../ui/dialog';
import { notify, notifyError } from '../ui/notices';
import { t as common } from '../words/common';
import { t } from '../words/forms';
import type { Choice } from './choices';
import { noteChange, runChange, type Row } from './data';
import { useDraft } from './draft';
import { schemaOf } from './schema';

/** A value, or a function that derives it from the content of the form. */
type Derived<T> = T | ((values: Values) => T);

export interface FormSpec {
    /** A verb and a path, such as "POST /storage". */
    method: string;
    /** The heading, and the name of the action in notices. */
    title: string;
    /** The text of the button; by default "Save". */
    verb?: string;
    /** Parameters that the form sends but does not show. */
    fixed?: Record<string, string | number>;
    /** Proposed values. */
    initial?: Derived<Values>;
    /** The values of the thing that the form edits. The form then sends only the changes. */
    current?: Values;
    /** Reads the thing again, for its new digest. With it, the notice offers to undo an edit. */
    reread?: () => Promise<Row>;
    /** The inputs to show first. The others are folded away. */
    first?: string[];
    /** The only inputs to show. */
    only?: string[];
    hide?: string[];
    choices?: Derived<Record<string, Choice[]>>;
    labels?: Record<string, string>;
    /** Inputs that are not parameters. toRequest() turns them into parameters. */
    extra?: Fields;
    toRequest?: (values: Values) => Values;
    /** The input that shows the error of a parameter, where their names differ. */
    errorsAt?: Record<string, string>;
    /** Asks before the form sends a request that loses something. */
    question?: (params: Values) => Question | undefined;
    /** Replaces the plain call of the method. */
    send?: (params: Values) => Promise<unknown>;
    /** Keeps the form open until the task ends, and shows the task's error in it. */
    wait?: boolean;
    /** Shows below the first inputs what their values would do. */
    preview?: (values: Values) => ComponentChildren;
    /** Shows the answer in the form, which then stays open. */
    result?: (answer: unknown) => ComponentChildren;
    /** Reports the node that the form has chosen, so that its owner can load the choices for it. */
    onNode?: (node: string) => void;
    onDone?: (answer: unknown, params: Values) => void;
}

export interface Problem {
    message: string;
    /** The reasons by the name of the input. */
    reasons: Record<string, string>;
}

export interface FormState {
    spec: FormSpec;
    fields: Fields;
    values: Values;
    choices: Record<string, Choice[]>;
    params: Values;
    problem?: Problem;
    /** Counts the failed attempts, so that each one can move the focus. */
    failures: number;
    busy: boolean;
    /** The address of the log of the task that the form started. */
    log?: string;
    answer?: { data: unknown };
    set: (name: string, value: string) => void;
    submit: () => Promise<void>;
    discard: () => void;
}

function derive<T extends object>(source: Derived<T> | undefined, values: Values): T | undefined {
    return typeof source === 'function' ? source(values) : source;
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

function send(spec: FormSpec, params: Values): Promise<unknown> {
    if (spec.send) return spec.send(params);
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

/** The undo carries the digest of the new state, so it fails if somebody has changed the thing since. */
async function undoOf(spec: FormSpec, before: Values | undefined, values: Values) {
    const { fields } = schemaOf(spec.method);
    const back = before && spec.reread && opposite(fields, before, spec.toRequest?.(values) ?? values);
    const now = back && (await spec.reread?.().catch(() => undefined));
    if (!back || !now || Object.keys(back).length === 0) return undefined;
    const digest = filled({ digest: fields.digest ? toText(now.digest) : '' });
    const label = `${common('undo')} · ${spec.title}`;
    return () => void runChange(label, send(spec, { ...fixedValues(spec), ...back, ...digest }));
}

function problemOf(spec: FormSpec, error: unknown): Problem {
    const found = error instanceof ApiError ? Object.entries(error.fields) : [];
    const reasons = found.map(([name, reason]) => [spec.errorsAt?.[name] ?? name, reason.trim()]);
    const message = found.length > 0 ? (error as ApiError).message : describeError(error);
    return { message, reasons: Object.fromEntries(reasons) };
}

/** A task may end after the user has left its form. Its end must not close or open anything then. */
function useShown(): { current: boolean } {
    const shown = useRef(true);
    useEffect(() => () => void (shown.current = false), []);
    return shown;
}

export function useForm(spec: FormSpec): FormState {
    const fields = { ...schemaOf(spec.method).fields, ...spec.extra };
    const draft = useDraft(JSON.stringify([spec.method, spec.fixed, spec.only]), fields);
    const shown = useShown();
    const [current] = useState(spec.current); // an edit refers to the state that the user saw
    const [problem, setProblem] = useState<Problem>();
    const [failures, setFailures] = useState(0);
    const [busy, setBusy] = useState(false);
    const [log, setLog] = useState<string>();
    const [answer, setAnswer] = useState<{ data: unknown }>();
    const values = { ...current, ...derive(spec.initial, draft.edits), ...draft.edits };
    const params = paramsOf(spec, current, values);
    useEffect(() => spec.onNode?.(params.node ?? ''), [params.node]);

    const finish = async (data: unknown) => {
        const task = parseUpid(data);
        const link = task ? placeOfTask(task.upid) : undefined;
        setLog(link);
        if (spec.wait) await waitForTask(data);
        draft.discard();
        if (task && !spec.wait) {
            void runChange(spec.title, Promise.resolve(data));
        } else if (!spec.method.startsWith('GET')) {
            const [undo] = await Promise.all([undoOf(spec, current, values), refresh()]);
            if (!spec.result) notify(common('taskDone', { label: spec.title }), { link, undo });
        }
        setAnswer({ data });
        if (shown.current) spec.onDone?.(data, params);
    };
    const submit = async () => {
        const question = spec.question?.(params);
        if (busy || (question && !(await confirm(question)))) return;
        setBusy(true);
        setAnswer(undefined);
        try {
            await finish(await send(spec, params));
            setProblem(undefined);
        } catch (error) {
            if (!shown.current) notifyError(error, spec.title);
            setProblem(problemOf(spec, error));
            setFailures((count) => count + 1);
        }
        setBusy(false);
        noteChange(); // a refused request may have left a pending change
    };
    const set = (name: string, value: string) => {
        draft.set(name, value);
        if (problem?.reasons[name] === undefined) return;
        const { [name]: _, ...reasons } = problem.reasons;
        setProblem(Object.keys(reasons).length > 0 ? { ...problem, reasons } : undefined);
    };
    const choices = derive(spec.choices, values) ?? {};
    const { discard } = draft;
    return {
        spec,
        fields,
        values,
        choices,
        params,
        problem,
        failures,
        busy,
        log,
        answer,
        set,
        submit,
        discard,
    };
}
