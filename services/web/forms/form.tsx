// Forms that follow from the schema: in a side panel, or as a whole page.
import type { ComponentChildren } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { currentSite } from '../app/site';
import { splitInputs } from '../core/form-layout';
import { commandText } from '../core/form-request';
import { fieldOf, toValues, typesOf } from '../core/schema';
import { siteOfMethod } from '../core/site';
import { Button, CopyButton } from '../ui/button';
import { Note } from '../ui/note';
import { InEnglish } from '../ui/notices';
import { Card, Head } from '../ui/parts';
import { t as common } from '../texts/common';
import { t } from '../texts/forms';
import { Advanced } from './advanced';
import { derive, inputNames } from './form-values';
import type { InputProps } from './input';
import { Panel } from './panel';
import { Parameter } from './parameter';
import { helpOf, labelOf, schemaOf } from './schema';
import { hasChanges, useForm, type FormNote, type FormSpec, type FormState } from './use-form';

const FEW_INPUTS = 6;

/** Returns the names of the inputs: those in plain sight, and those that are folded away. */
function arrange(form: FormState): [string[], string[]] {
    const { first = [], only } = form.spec;
    const all = inputNames(form, first);
    const wantsAll = first.length === 0 && (only !== undefined || all.length <= FEW_INPUTS);
    const isRequired = (name: string) => fieldOf(form.fields, name)?.required ?? false;
    return splitInputs(all, (name) => wantsAll || first.includes(name), isRequired);
}

function labelIn(form: FormState, name: string): string {
    return form.spec.labels?.[name] ?? labelOf(name);
}

/** One input of a form. A page with a layout of its own calls useForm() and places these. */
export function FormInput({ form, name, advanced }: { form: FormState; name: string; advanced?: boolean }) {
    const { spec, values } = form;
    const types = name === 'type' ? typesOf(form.fields) : [];
    const input: InputProps = {
        name,
        label: labelIn(form, name),
        field: fieldOf(form.fields, name)!,
        value: form.typed[name] ?? values[name] ?? '',
        error: form.problem?.reasons[name],
        choices: form.choices[name] ?? (types.length > 0 ? types : undefined),
        suggestions: derive(spec.suggestions, values)?.[name],
        help: spec.help?.[name],
        effective: derive(spec.effective, values)?.[name],
        advanced,
        restored: form.restored.includes(name),
        node: form.params.node,
        onChange: (value) => form.set(name, value),
    };
    const notes = form.notes.filter(({ at }) => at === name);
    return (
        <>
            {spec.controls?.[name]?.(input, values) ?? <Parameter {...input} />}
            {notes.length > 0 && (
                <div class="input-wide">
                    <Notes notes={notes} />
                </div>
            )}
        </>
    );
}

function Inputs({ form, names }: { form: FormState; names: string[] }) {
    return (
        <>
            {names.map((name) => (
                <FormInput key={name} form={form} name={name} />
            ))}
        </>
    );
}

function OtherInputs({ form, names }: { form: FormState; names: string[] }) {
    const groups = form.spec.advancedGroups?.(names);
    const headingOf = (name: string) => groups?.find((group) => group.names.includes(name))?.title ?? '';
    const inputs = (groups?.flatMap((group) => group.names) ?? names).map((name) => ({
        value: name,
        label: labelIn(form, name),
        detail: helpOf(fieldOf(form.fields, name)!),
    }));
    return (
        <Advanced
            inputs={inputs}
            headingOf={headingOf}
            marked={[...Object.keys(form.problem?.reasons ?? {}), ...form.restored]}
        >
            {(name) => <FormInput key={name} form={form} name={name} advanced />}
        </Advanced>
    );
}

function Restored({ form }: { form: FormState }) {
    if (form.restored.length === 0) return null;
    const names = form.restored.map((name) => labelIn(form, name)).join(', ');
    return <Note text={t('restoredInputs', { names })} cure={{ label: t('discard'), run: form.reset }} />;
}

function Notes({ notes }: { notes: FormNote[] }) {
    return (
        <div class="stack" aria-live="polite">
            {notes.map((note) => (
                <Note {...note} />
            ))}
        </div>
    );
}

function focusInput(from: HTMLElement | null, name: string): void {
    const found = from?.closest('form')?.querySelector<HTMLElement>(`[name="${CSS.escape(name)}"]`);
    (found?.matches('fieldset') ? found.querySelector<HTMLElement>('input, select') : found)?.focus();
}

function Problems({ form }: { form: FormState }) {
    const box = useRef<HTMLDivElement>(null);
    const reasons = Object.entries(form.problem?.reasons ?? {});
    useEffect(() => {
        const first = box.current?.closest('form')?.querySelector('.input:has(> .input-error)');
        (first?.querySelector<HTMLElement>('input, select, textarea') ?? box.current)?.focus();
        first?.scrollIntoView({ block: 'center' }); // its reason stands below it
    }, [form.failures]);
    if (!form.problem) return null;
    return (
        <div class="alert form-problems" role="alert" tabIndex={-1} ref={box}>
            {form.problem.message} {form.log && <a href={form.log}>{common('showLog')}</a>}
            {reasons.map(([name, reason]) => (
                <p key={name}>
                    <button type="button" onClick={() => focusInput(box.current, name)}>
                        {labelIn(form, name)}
                    </button>
                    {!form.problem?.isOwn && `: ${reason}`}
                </p>
            ))}
            <InEnglish text={form.problem.english} />
        </div>
    );
}

function Command({ form }: { form: FormState }) {
    const { spec, params } = form;
    const next = spec.followUp?.(form.values);
    const requests = [
        ...(!next || hasChanges(spec, params) ? [{ ...spec, params }] : []),
        ...(next ? [next] : []),
    ];
    const [text, shown] = ['-', '••••••'].map((mask) =>
        requests
            .map((one) =>
                commandText(
                    schemaOf(one.method),
                    toValues(one.params),
                    mask,
                    siteOfMethod(one.method, currentSite),
                ),
            )
            .join('\n'),
    );
    return (
        <div class="form-command">
            <pre>{shown}</pre>
            {shown !== text && <p class="muted">{t('secretFromInput')}</p>}
            <CopyButton text={text} />
        </div>
    );
}

function Buttons({ form, onCancel }: { form: FormState; onCancel: () => void }) {
    const refusal = form.notes.some((note) => note.blocks) ? t('blocked') : undefined;
    const cancel = () => {
        form.discard();
        onCancel();
    };
    return (
        <div class="buttons form-buttons">
            {form.busy && form.log && <a href={form.log}>{common('showLog')}</a>}
            <Button onClick={cancel}>{common(form.answer ? 'close' : 'cancel')}</Button>
            <Button kind={form.spec.destroys ? 'bad' : 'main'} submit busy={form.busy} refusal={refusal}>
                {form.spec.verbFor?.(form.values) ?? form.spec.verb ?? common('save')}
            </Button>
        </div>
    );
}

function Result({ form: { answer, spec } }: { form: FormState }) {
    const box = useRef<HTMLDivElement>(null);
    useEffect(() => void (answer && box.current?.scrollIntoView({ block: 'nearest' })), [answer]);
    return (
        <div aria-live="polite" ref={box}>
            {answer && spec.result?.(answer.data, answer.params)}
        </div>
    );
}

function onSubmit(form: FormState) {
    return (event: Event) => {
        event.preventDefault();
        void form.submit();
    };
}

export interface FormProps extends FormSpec {
    /** Called after a success, and when the user cancels. */
    onClose: () => void;
    /** Shown above the inputs. */
    children?: ComponentChildren;
}

/** A form without a frame, for editing in place. */
export function Form({ onClose, children, ...spec }: FormProps) {
    const onDone: FormSpec['onDone'] = (...result) => {
        if (!spec.result) onClose();
        spec.onDone?.(...result);
    };
    const form = useForm({ ...spec, onDone });
    if (spec.once && form.answer) {
        return (
            <form class="stack">
                <div class="stack form-body">
                    <Result form={form} />
                </div>
                <div class="buttons form-buttons">
                    <Button onClick={onClose}>{common('close')}</Button>
                </div>
            </form>
        );
    }
    const [main, others] = arrange(form);
    return (
        <form class="stack" noValidate onSubmit={onSubmit(form)}>
            <div class="stack form-body">
                <Problems form={form} />
                <Restored form={form} />
                {children}
                {form.notes.map((note) => note.leads && <Note {...note} />)}
                <div class="form-inputs">
                    <Inputs form={form} names={main} />
                </div>
                {spec.preview?.(form.values)}
                <Notes notes={form.notes.filter(({ leads, at }) => !leads && !at)} />
                <OtherInputs form={form} names={others} />
                <Result form={form} />
                <details class="form-more">
                    <summary>{t('asCommand')}</summary>
                    <Command form={form} />
                </details>
            </div>
            <Buttons form={form} onCancel={onClose} />
        </form>
    );
}

/** A form in a side panel. Put it into a <Split>. */
export function FormPanel(props: FormProps) {
    return (
        <Panel title={props.title} onClose={props.onClose}>
            <Form key={JSON.stringify([props.method, props.fixed, props.only])} {...props} />
        </Panel>
    );
}

export interface FormGroup {
    title: string;
    names: string[];
}

/** A form that fills the page, with its inputs in groups and the command at the side. */
export function FormPage({
    groups,
    onCancel,
    ...spec
}: FormSpec & { groups: FormGroup[]; onCancel: () => void }) {
    const form = useForm(spec);
    const grouped = groups.flatMap((group) => group.names);
    const main = inputNames(form, grouped);
    const others = main.filter((name) => !grouped.includes(name));
    return (
        <form class="form-page" noValidate onSubmit={onSubmit(form)}>
            <Head title={spec.title} />
            <div class="page">
                <Problems form={form} />
                <Restored form={form} />
                <Notes notes={form.notes.filter(({ at }) => !at)} />
                <div class="form-columns">
                    <div class="card form-groups">
                        {groups.map(({ title, names }) => (
                            <section key={title}>
                                <h2>{title}</h2>
                                <div class="form-inputs">
                                    <Inputs form={form} names={names.filter((name) => main.includes(name))} />
                                </div>
                            </section>
                        ))}
                        <section>
                            <OtherInputs form={form} names={others} />
                        </section>
                    </div>
                    <div class="form-side">
                        <Card title={t('asCommand')}>
                            <Command form={form} />
                        </Card>
                    </div>
                </div>
            </div>
            <Buttons form={form} onCancel={onCancel} />
        </form>
    );
}
