// Modal dialogs. The page uses them only to ask before an action.
import { signal, type ReadonlySignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { path } from '../app/router';
import { t } from '../texts/common';

export interface Question {
    title: string;
    /** The text of the button that agrees. */
    verb: string;
    /** The text of a red button after it. The answer then has the value "other". */
    otherVerb?: string;
    text?: string;
    lost?: string[];
    kept?: string[];
    /** The user must type this name first. */
    typeName?: string;
    /** Named form controls. ask() returns their values. */
    fields?: ComponentChildren;
    harmless?: boolean;
    /** The parts that a preview fills while the question is open; see preview.tsx. */
    live?: ReadonlySignal<Partial<Question>>;
    refusals?: string[];
    /** The positions of the previewed calls that these refusals belong to. */
    refused?: number[];
    /** The digests of the previews, in the order of their calls. */
    digests?: (string | undefined)[];
    /** Gets the question as the user has seen it. */
    onAgree?: (question: Question) => void;
    recoverable?: string[];
    changes?: string[];
    /** Folds the lists `lost`, `recoverable` and `changes` behind these summaries. */
    summaries?: Record<string, string>;
    /** The user cannot agree. */
    blocked?: boolean;
}

const pending = signal<{ question: Question; answer: (values: FormData | null) => void } | null>(null);

function cancel(): void {
    pending.peek()?.answer(null);
    pending.value = null;
}

// A question belongs to its place. Back may also change only the query, and so close the form that asks.
path.subscribe(cancel);
addEventListener('popstate', cancel);

/** Resolves to the values of the fields, or to null if the user cancels. */
export function ask(question: Question): Promise<FormData | null> {
    cancel();
    return new Promise((answer) => (pending.value = { question, answer }));
}

/** The send() of a form throws this if the user cancels its question. The form then stays as it is. */
export class Cancelled extends Error {}

export async function confirm(question: Question): Promise<boolean> {
    return (await ask(question)) !== null;
}

function Consequences({ title, lines, summary }: { title: string; lines?: string[]; summary?: string }) {
    if (!lines?.length) return null;
    const list = (
        <ul>
            {lines.map((line) => (
                <li>{line}</li>
            ))}
        </ul>
    );
    if (summary)
        return (
            <details>
                <summary>
                    <b>{title}</b> · {summary}
                </summary>
                {list}
            </details>
        );
    return (
        <div>
            <h3>{title}</h3>
            {list}
        </div>
    );
}

export function DialogHost() {
    const element = useRef<HTMLDialogElement>(null);
    const [typed, setTyped] = useState('');
    const current = pending.value;
    useLayoutEffect(() => {
        setTyped('');
        element.current?.showModal();
    }, [current]);
    if (!current) return null;
    const question = { ...current.question, ...current.question.live?.value };
    const { title, verb, otherVerb, text, lost, kept, typeName, fields, harmless, blocked } = question;
    const finish = (values: FormData | null) => {
        element.current?.close();
        pending.value = null;
        current.answer(values);
    };
    const submit = (event: Event) => {
        event.preventDefault();
        question.onAgree?.(question);
        finish(new FormData(event.currentTarget as HTMLFormElement, (event as SubmitEvent).submitter));
    };
    return (
        <dialog ref={element} aria-labelledby="dialog-title" onCancel={() => finish(null)}>
            <form class="stack" onSubmit={submit}>
                <h2 id="dialog-title">{title}</h2>
                {text && <p>{text}</p>}
                <Consequences title={t('refused')} lines={question.refusals} />
                <Consequences title={t('lost')} lines={lost} summary={question.summaries?.lost} />
                <Consequences
                    title={t('recoverable')}
                    lines={question.recoverable}
                    summary={question.summaries?.recoverable}
                />
                <Consequences
                    title={t('alsoChanges')}
                    lines={question.changes}
                    summary={question.summaries?.changes}
                />
                <Consequences title={t('kept')} lines={kept} />
                {fields}
                {typeName && (
                    <label class="field">
                        {t('typeToConfirm', { name: typeName })}
                        <input
                            autocomplete="off"
                            value={typed}
                            onInput={(event) => setTyped(event.currentTarget.value)}
                        />
                    </label>
                )}
                <div class="buttons">
                    <button type="button" class="btn" autofocus={!harmless} onClick={() => finish(null)}>
                        {t('cancel')}
                    </button>
                    <button
                        class={`btn ${harmless ? 'main' : 'bad'}`}
                        disabled={blocked || (!!typeName && typed !== typeName)}
                    >
                        {verb}
                    </button>
                    {otherVerb && (
                        <button class="btn bad" name="other">
                            {otherVerb}
                        </button>
                    )}
                </div>
            </form>
        </dialog>
    );
}
