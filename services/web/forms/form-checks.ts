// Finds the usual slips before a form sends, and says them in plain words. The server's words are fixed by its clients.
import { slipOf } from '../core/form-request';
import { brokenRule } from '../core/name-rules';
import { fieldOf, type Values } from '../core/schema';
import { takesSize } from '../core/units';
import { t } from '../texts/forms';
import { t as rules } from '../texts/name-rules';
import { derive, inputNames } from './form-values';
import { labelOf } from './schema';
import type { FormState } from './use-form';

type Content = Pick<FormState, 'spec' | 'fields' | 'absent' | 'values' | 'choices' | 'params'>;

function isMissing({ spec, fields, values, params }: Content, name: string): boolean {
    if (values[name] || params[name]) return false;
    if (spec.needed?.(values).includes(name)) return true;
    const { required, type } = fieldOf(fields, name)!;
    // An edit may leave empty what was empty, and a part is required only within its property string.
    const isEdit = Object.keys(spec.current ?? {}).some((key) => key !== 'digest');
    const isExempt = name.includes('.') || (isEdit && !spec.current![name]);
    return Boolean(required) && type !== 'boolean' && !isExempt && !derive(spec.effective, values)?.[name];
}

function askFor({ spec, fields, choices }: Content, name: string): string {
    if (choices[name] || fieldOf(fields, name)!.values) return t('choiceMissing');
    return t((spec.labels?.[name] ?? labelOf(name)) === labelOf('name') ? 'nameMissing' : 'valueMissing');
}

function reasonOf(form: Content, name: string): string | undefined {
    if (isMissing(form, name)) return askFor(form, name);
    const field = fieldOf(form.fields, name)!;
    const text = form.values[name] ?? '';
    // toRequest() may give a parameter another value than its input has.
    const isSent = form.params[name] === text || name.includes('.') || form.spec.extra?.[name];
    if (!isSent || text === form.spec.current?.[name]) return undefined;
    const rule = field.list ? undefined : brokenRule(field.format, text);
    if (rule) return rules(rule);
    if (takesSize(name) && !/^(current=)?[-+\d.\s]*$/.test(text)) return t('needsSize');
    const slip = slipOf(field, text);
    return slip && t(slip, { min: field.min ?? '', max: field.max ?? '' });
}

/** Returns the reasons by the name of the input. */
export function findSlips(form: Content): Values {
    const names = inputNames(form, form.spec.first ?? []);
    return Object.fromEntries(
        names.map((name) => [name, reasonOf(form, name)]).filter(([, reason]) => reason),
    );
}
