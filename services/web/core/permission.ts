// Evaluates the permission of a method, as common/pure/access/acl_check.c does for the server.
import generated from '../gen/rights.json';
import { handlerRuleOf } from './handler-rules';
import type { Params } from './request';
import { allows, EVERY, SOME, type Lack, type Permissions, type Rule } from './rights';
import { splitList, stemOf, toText } from './schema';

export interface Caller {
    user: string;
    permissions: Permissions;
}

export const contractRules = new Map<string, Rule>(
    generated.flatMap(({ rule, methods }) => methods.map((method) => [method, rule as Rule] as const)),
);

/** Deleting a setting needs the same privilege as setting it. */
function applies({ when }: Rule, params: Params): boolean {
    if (!when) return true;
    const given = Object.keys(params).filter((name) => toText(params[name]) !== '');
    const listed = splitList(`${toText(params.delete)},${toText(params.revert)}`);
    return [...given, ...listed].some((name) => when.includes(name) || when.includes(stemOf(name)));
}

/** A missing parameter is one that the user has yet to choose. The page does not know the groups of a user. */
function fillPath(template: string, params: Params): string {
    const valueOf = (name: string) =>
        name === 'userid.realm' ? /@([^@]+)$/.exec(toText(params.userid))?.[1] : toText(params[name]);
    return template.replace(/\{(.+?)\}/g, (_, name: string) => valueOf(name) || SOME);
}

/** Returns the paths that a path with open parts can stand for. A guest that is yet to come may be in a pool. */
function* candidatesOf(path: string, permissions: Permissions): Generator<string> {
    yield path;
    const parts = path.split('/');
    const first = parts.indexOf(SOME);
    if (first < 0) return;
    const start = `${parts.slice(0, first).join('/')}/`;
    for (const known of Object.keys(permissions)) {
        if (start === '/vms/' && /^\/pool(\/|$)/.test(known)) yield known;
        if (!known.startsWith(start)) continue;
        const own = known.split('/');
        yield parts.at(-1) === SOME && own.length > parts.length
            ? known
            : parts.map((part, at) => (part === SOME ? (own[at] ?? SOME) : part)).join('/');
    }
}

function lackOnPath({ path = '', any, all = [] }: Rule, params: Params, { permissions }: Caller) {
    const missingOn = (where: string): string[] => {
        const has = (privilege: string) => allows(permissions, where, privilege);
        return any && !any.some(has) ? any : all.filter((privilege) => !has(privilege)).slice(0, 1);
    };
    const filled = fillPath(path, params);
    for (const candidate of candidatesOf(filled, permissions))
        if (missingOn(candidate).length === 0) return undefined;
    const parts = filled.split('/');
    const open = parts.findIndex((part) => part === SOME || part === EVERY);
    return { privileges: missingOn(filled), path: open < 0 ? filled : parts.slice(0, open).join('/') || '/' };
}

/** Returns undefined if the rule holds or does not apply. Of several alternatives, it names the last. */
export function checkRule(rule: Rule, params: Params, caller: Caller): Lack | undefined {
    if (!applies(rule, params)) return undefined;
    if (rule.self && ![caller.user, '', SOME].includes(toText(params[rule.self])))
        return { privileges: [], path: '' };
    const check = (part: Rule) => checkRule(part, params, caller);
    const choices = (rule.or ?? []).filter((part) => applies(part, params)).map(check);
    return (
        (rule.path ? lackOnPath(rule, params, caller) : undefined) ??
        (choices.every(Boolean) ? choices.at(-1) : undefined) ??
        rule.and?.map(check).find(Boolean)
    );
}

/** Returns what the caller lacks for a call: first by the contract, then by the rule of its handler. */
export function findLack(method: string, params: Params, caller: Caller): Lack | undefined {
    return (
        checkRule(contractRules.get(method) ?? {}, params, caller) ??
        checkRule(handlerRuleOf(method, params), params, caller)
    );
}
