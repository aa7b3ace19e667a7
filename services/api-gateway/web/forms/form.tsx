// Forms that follow from the schema: in a side panel, or as a whole page.
import type { ComponentChildren } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { commandText } from '../core/form-request';
import { appliesTo, fieldOf, typesOf } from '../core/schema';
import { Button, CopyButton } from '../ui/button';
import { Card, Head } from '../ui/parts';
import { t as common } from '../words/common';
import { t } from '../words/forms';
import { Panel } from './panel';
import { More, Parameter } from './parameter';
import { labelOf, schemaOf } from './schema';
import { useForm, type FormSpec, type FormState } from './use-form';

const NEVER_SHOWN = ['digest', 'delete', 'revert', 'skiplock', 'background_delay', 'tmpfilename', 'append'];
const FEW_INPUTS = 6;

/** Returns the names of the inputs: those in plain sight, and those that are folded away. */
function arrange({ spec, fields, values }: FormState, first: string[]): [string[], string[]] {
    const type = values.type ?? spec.fixed?.type;
    const isShown = (name: string) => {
        const field = fieldOf(fields, name);
        if (!field || field.unbuilt || !appliesTo(field, type === undefined ? type : String(type)))
            return false;
        return (
            (first.includes(name) || !NEVER_SHOWN.includes(name)) &&
            !spec.hide?.includes(name) &&
            !Object.hasOwn(spec.fixed ?? {}, name)
        );
    };
    if (spec.only) return [spec.only.filter(isShown), []];
    const all = [...new Set([...first, ...Object.keys(fields)])].filter(isShown);
    const isMain = (name: string) =>
        first.includes(name) || fields[name].required || (first.length === 0 && all.length <= FEW_INPUTS);
    return [all.filter(isMain), all.filter((name) => !isMain(name))];
}

function labelIn(form: FormState, name: string): string {
    return form.spec.labels?.[name] ?? labelOf(name);
}

function Inputs({ form, names }: { form: FormState; names: string[] }) {
    const types = typesOf(form.fields);
    return (
        <>
            {names.map((name) => (
                <Parameter
                    key={name}
                    name={name}
                    label={labelIn(form, name)}
                    field={fieldOf(form.fields, name)!}
                    value={form.values[name] ?? ''}
                    error={form.problem?.reasons[name]}
                    choices={form.choices[name] ?? (name === 'type' && types.length > 0 ? types : undefined)}
                    node={form.params.node}
                    onChange={(value) => form.set(name, value)}
                />
            ))}
        </>
    );
}

function OtherInputs({ form, names }: { form: FormState; names: string[] }) {
    return (
        <More count={names.length} open={names.some((name) => form.problem?.reasons[name] !== undefined)}>
            <Inputs form={form} names={names} />
        </More>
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
                    : {reason}
                </p>
            ))}
        </div>
    );
}

function Command({ form }: { form: FormState }) {
    const method = schemaOf(form.spec.method);
    const text = commandText(method, form.params);
    const shown = commandText(method, form.params, '••••••');
    return (
        <div class="form-command">
            <pre>{shown}</pre>
            {shown !== text && <p class="muted">{t('secretFromInput')}</p>}
            <CopyButton text={text} />
        </div>
    );
}

function Buttons({ form, onCancel }: { form: FormState; onCancel: () => void }) {
    const cancel = () => {
        form.discard();
        onCancel();
    };
    return (
        <div class="buttons form-buttons">
            {form.busy && form.log && <a href={form.log}>{common('showLog')}</a>}
            <Button onClick={cancel}>{common(form.answer ? 'close' : 'cancel')}</Button>
            <Button kind="main" submit busy={form.busy}>
                {form.spec.verb ?? common('save')}
            </Button>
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
    const onDone: FormSpec['onDone'] = (answer, params) => {
        if (!spec.result) onClose();
        spec.onDone?.(answer, params);
    };
    const form = useForm({ ...spec, onDone });
    const [main, others] = arrange(form, spec.first ?? []);
    return (
        <form class="stack" noValidate onSubmit={onSubmit(form)}>
            <Problems form={form} />
            {children}
            <div class="form-inputs">
                <Inputs form={form} names={main} />
            </div>
            {spec.preview?.(form.values)}
            <OtherInputs form={form} names={others} />
            <Buttons form={form} onCancel={onClose} />
            <div aria-live="polite">{form.answer && spec.result?.(form.answer.data)}</div>
            <details class="form-more">
                <summary>{t('asCommand')}</summary>
                <Command form={form} />
            </details>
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
    const [main, others] = arrange(
        form,
        groups.flatMap((group) => group.names),
    );
    return (
        <form class="form-page" noValidate onSubmit={onSubmit(form)}>
            <Head title={spec.title} />
            <div class="page">
                <Problems form={form} />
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
