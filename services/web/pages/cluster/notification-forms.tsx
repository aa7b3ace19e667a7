// The forms of notification targets and matchers. They show as plain text what the API takes in base64.
import { fromBase64, toBase64 } from '../../core/base64';
import type { Option } from '../../core/choice';
import { eventsOf, withEvents } from '../../core/matcher';
import { isOn, splitList, toText, type Values } from '../../core/schema';
import { Advanced } from '../../forms/advanced';
import type { Choice } from '../../forms/choices';
import type { Row } from '../../forms/data';
import { Input, type InputProps } from '../../forms/input';
import type { TypeGroup } from '../../forms/type-cards';
import type { FormSpec } from '../../forms/use-form';
import { t as forms } from '../../texts/forms';
import { entryTexts, t } from '../../texts/notifications';
import { t as things } from '../../texts/things';

const TARGET_TYPES = ['smtp', 'webhook', 'gotify', 'sendmail'] as const;

const SEVERITIES = ['info', 'notice', 'warning', 'error', 'unknown'] as const;
const EVENTS = [
    'vzdump',
    'restore-test',
    'replication',
    'sync',
    'verify',
    'fencing',
    'package-updates',
    'guest',
    'health',
    'upgrade',
    'system-mail',
    'custom',
];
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

export function targetTypes(): TypeGroup[] {
    return [
        { types: TARGET_TYPES.map((value) => ({ value, label: t(value), detail: t(`about ${value}`) })) },
    ];
}

export const nameOfEvent = (type: string) => (t.has(`event ${type}`) ? t.known(`event ${type}`) : type);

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
        choices: {
            mode: (['tls', 'starttls', 'insecure'] as const).map((value) => ({ value, label: t(value) })),
            method: ['post', 'put', 'get'].map((value) => ({ value, label: value.toUpperCase() })),
        },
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
export function newTargetForm({ value: type, label }: Option, taken: string[]): Partial<FormSpec> {
    const form = targetForm(type);
    return {
        ...form,
        title: forms('newOfType', { title: things('targetNew'), type: label }),
        method: `POST /cluster/notifications/endpoints/${type}`,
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

/** Offers the events as check boxes. The conditions on other fields are text, and folded away. */
function FieldRules(input: InputProps) {
    const events = eventsOf(input.value);
    const hasOthers = withEvents(input.value, []) !== '';
    return (
        <>
            <Input
                name="events"
                label={t('events')}
                field={{ type: 'string', format: 'name-list' }}
                choices={EVENTS.map((value) => ({ value, label: nameOfEvent(value) }))}
                value={events.join(',')}
                onChange={(value) => input.onChange(withEvents(input.value, splitList(value)))}
            />
            <div class="input-wide">
                <Advanced
                    inputs={[{ value: input.name, label: input.label }]}
                    marked={hasOthers || input.error ? [input.name] : []}
                    title={input.label}
                >
                    {() => <Input {...input} />}
                </Advanced>
            </div>
        </>
    );
}

export function matcherForm(targets: string[]): Partial<FormSpec> {
    const countRules = (values: Values) =>
        ['match-severity', 'match-field', 'match-calendar']
            .flatMap((name) => (values[name] ?? '').split('\n'))
            .filter(Boolean).length;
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
            'match-field': (input) => <FieldRules {...input} />,
            target: checkboxes(targets, '\n'),
            'match-severity': checkboxes(
                SEVERITIES.map((value) => ({ value, label: t(value) })),
                ',',
            ),
        },
        absent: (values) => (countRules(values) > 1 || values.mode === 'any' ? [] : ['mode']),
        notes: (values) => [
            !values.target && { text: t('noTarget') },
            countRules(values) === 0 && { text: t('takesAll'), tone: 'info' },
        ],
    };
}
