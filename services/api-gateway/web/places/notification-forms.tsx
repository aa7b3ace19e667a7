// The forms of notification targets and matchers. They show as plain text what the API takes in base64.
import { fromBase64, toBase64 } from '../core/base64';
import { isOn, splitList, toText, type Values } from '../core/schema';
import type { Choice } from '../forms/choices';
import type { Row } from '../forms/data';
import { Input, type InputProps } from '../forms/input';
import type { FormSpec } from '../forms/use-form';
import { entryTexts, t } from '../texts/notifications';

export const TARGET_TYPES = ['smtp', 'webhook', 'gotify', 'sendmail'] as const;

const SEVERITIES = ['info', 'notice', 'warning', 'error'] as const;
const USUAL_BODY = '{"text": "{{ title }}\\n{{ shorten message 1900 }}"}';
const FIRST: Record<string, string[]> = {
    smtp: ['name', 'server', 'mode', 'username', 'password', 'from-address', 'mailto', 'disable'],
    sendmail: ['name', 'mailto', 'mailto-user', 'disable'],
    gotify: ['name', 'server', 'token', 'disable'],
    webhook: ['name', 'url', 'method', 'body', 'header', 'secret', 'disable'],
};

const WITH_RULE = 'with-rule';
const RULE_STEM_MAX = 50;

const wantsRule = (values: Values) => isOn(values[WITH_RULE] || '1');
export const ruleName = (target: string) => `${target.slice(0, RULE_STEM_MAX)}-warnings`;

/** A form has one item of a list on each line. */
export function valuesOf(entry: Row): Values {
    return Object.fromEntries(
        Object.entries(entry).map(([name, value]) => [
            name,
            Array.isArray(value) ? value.join('\n') : toText(value),
        ]),
    );
}

function mapLines(text = '', change: (line: string) => string): string {
    return text
        .split('\n')
        .filter((line) => line.trim())
        .map(change)
        .join('\n');
}

/** "NAME: value" becomes name=NAME,value=BASE64. A name alone keeps the stored secret. */
function toPair(line: string): string {
    const [, name, value] = /^\s*([^:=\s]*)\s*(?:[:=]\s*)?(.*)$/.exec(line) ?? [];
    return value ? `name=${name},value=${toBase64(value)}` : `name=${name}`;
}

function fromPair(item: string): string {
    const [name, value] = ['name', 'value'].map((key) => new RegExp(`(?:^|,)${key}=([^,]*)`).exec(item)?.[1]);
    return value ? `${name}: ${fromBase64(value)}` : `${name}`;
}

function webhookForm(current?: Values): Partial<FormSpec> {
    return {
        initial: current
            ? {
                  body: fromBase64(current.body ?? ''),
                  header: mapLines(current.header, fromPair),
                  secret: mapLines(current.secret, fromPair),
              }
            : { method: 'post', body: USUAL_BODY },
        toRequest: (values) => ({
            ...values,
            body: toBase64(values.body ?? ''),
            header: mapLines(values.header, toPair),
            secret: mapLines(values.secret, toPair),
        }),
        absent: ({ method }) => (method === 'get' ? ['body'] : []),
        controls: { body: (input) => <Input {...input} field={{ ...input.field, list: true }} /> },
    };
}

export function targetForm(type: string, current?: Values): Partial<FormSpec> {
    return {
        ...entryTexts(),
        first: FIRST[type],
        current,
        notes: ({ mode, username }) => [
            mode === 'insecure' && Boolean(username) && { text: t('plainPassword') },
        ],
        ...(type === 'webhook' ? webhookForm(current) : {}),
    };
}

/** The request for a rule that sends warnings and errors to a target. Targets and rules share their names. */
export function ruleFor(target: string, taken: string[]) {
    let name = ruleName(target);
    for (let number = 2; taken.includes(name); number++) name = `${ruleName(target)}-${number}`;
    const params = { name, target, 'match-severity': 'warning,error' };
    return { method: 'POST /cluster/notifications/matchers', params };
}

/** A target gets nothing until a rule names it, so the form adds one. */
export function newTargetForm(type: string, taken: string[]): Partial<FormSpec> {
    const form = targetForm(type);
    return {
        ...form,
        first: [...FIRST[type].filter((name) => name !== 'disable'), WITH_RULE],
        extra: { [WITH_RULE]: { type: 'boolean', default: true } },
        labels: { ...form.labels, [WITH_RULE]: t('sendHere') },
        notes: (values, set) => [
            ...(form.notes?.(values, set) ?? []),
            !wantsRule(values) && { text: t('getsNothing') },
        ],
        followUp: (values) => (wantsRule(values) && values.name ? ruleFor(values.name, taken) : undefined),
    };
}

/** Draws a list as check boxes. */
function checkboxes(choices: Choice[], separator: string) {
    return (input: InputProps) => (
        <Input
            {...input}
            field={{ type: 'string', format: 'name-list' }}
            choices={choices}
            value={input.value.replaceAll('\n', ',')}
            onChange={(value) => input.onChange(splitList(value).join(separator))}
        />
    );
}

export function matcherForm(targets: string[]): Partial<FormSpec> {
    const hasRules = (values: Values) =>
        ['match-severity', 'match-field', 'match-calendar'].some((name) => values[name]);
    const { labels, help } = entryTexts();
    return {
        labels: { ...labels, mode: t('ruleMode') },
        help,
        first: ['name', 'target', 'match-severity', 'match-field', 'match-calendar', 'mode', 'disable'],
        choices: {
            mode: [
                { value: 'all', label: t('allRules') },
                { value: 'any', label: t('anyRule') },
            ],
        },
        controls: {
            target: checkboxes(targets, '\n'),
            'match-severity': checkboxes(
                SEVERITIES.map((value) => ({ value, label: t(value) })),
                ',',
            ),
        },
        notes: (values) => [
            !values.target && { text: t('noTarget') },
            !hasRules(values) && { text: t('takesAll'), tone: 'info' },
        ],
    };
}
