// The characters that names of each format may have. The server checks the whole rule.

/** By the format of the parameter. A text that can still become valid matches. */
const RULES = {
    'dns-name': /^[a-z0-9.-]*$/i,
    'pve-configid': /^([a-z][\w-]*)?$/i,
    'pve-storage-id': /^([a-z][\w.-]*)?$/i,
    'token-name': /^([a-z][\w.-]*)?$/i,
    'http-url': /^(h|ht|htt|https?|https?:\/?|https?:\/\/[ -~]*)?$/,
    ports: /^(?!.*\b(\d{6,}|[7-9]\d{4}|6[6-9]\d{3}|65[6-9]\d\d|655[4-9]\d|6553[6-9])\b)/,
    'pve-groupid': /^[\w.-]*$/,
    'pve-roleid': /^[\w.-]*$/,
    'pve-poolid': /^[\w./-]*$/,
    'pve-tag-list': /^[\w+.;, -]*$/,
    'pve-storage-path': /^(\/([\w.@:+/ -]|\P{ASCII})*)?$/u,
};

export type NameRule = keyof typeof RULES;

/** Returns the rule that a text breaks, if any. */
export function brokenRule(format: string | undefined, text: string): NameRule | undefined {
    if (!format || !Object.hasOwn(RULES, format)) return undefined;
    return RULES[format as NameRule].test(text) ? undefined : (format as NameRule);
}
