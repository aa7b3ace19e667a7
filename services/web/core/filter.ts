// Filters and orders lists of resources.
import { splitTags, stateOf, type Resource } from './resource';
import { LOCAL } from './site';

type Test = (resource: Resource, word: string) => boolean;

const TYPE_NAMES: Record<string, string> = { qemu: 'vm', lxc: 'ct' };

const FIELDS = new Map<string, Test>([
    ['node', (resource, word) => resource.node.toLowerCase() === word],
    ['site', (resource, word) => (resource.site ?? LOCAL) === word],
    ['pool', (resource, word) => resource.pool.toLowerCase() === word],
    ['owner', (resource, word) => resource.owner?.toLowerCase() === word],
    ['tag', (resource, word) => splitTags(resource.tags.toLowerCase()).includes(word)],
    ['status', (resource, word) => stateOf(resource).startsWith(word)],
    ['type', (resource, word) => resource.type === word || TYPE_NAMES[resource.type] === word],
]);

/** Only a word with a separator counts as an address. Otherwise "10" would find every guest. */
const hasAddress: Test = ({ ip = '', mac = '' }, word) =>
    (/[.:]/.test(word) && ip.toLowerCase().includes(word)) ||
    (/^[0-9a-f]{2}[:-][0-9a-f]/.test(word) && mac.toLowerCase().includes(word.replaceAll('-', ':')));

/** The host name of a guest, or the display name of a pool. */
const otherName = (resource: Resource) => resource.plainName ?? resource['display-name'] ?? '';

const hasText: Test = (resource, word) =>
    resource.name.toLowerCase().includes(word) ||
    (word > '\u007f' && resource.name.replaceAll(' ', '').includes(word)) || // Korean spacing varies
    otherName(resource).toLowerCase().includes(word) ||
    (resource.vmid > 0 && String(resource.vmid).startsWith(word)) ||
    resource.tags.toLowerCase().includes(word) ||
    hasAddress(resource, word);

/** All words must match. A word such as "tag:prod" narrows one field; others search name, id, tags and addresses. */
export function makeFilter(text: string): (resource: Resource) => boolean {
    const words = text.toLowerCase().split(/\s+/).filter(Boolean);
    const tests = words.map((word): ((resource: Resource) => boolean) => {
        const [field, value] = word.split(':');
        const test = value === undefined ? undefined : FIELDS.get(field);
        return test ? (resource) => !value || test(resource, value) : (resource) => hasText(resource, word);
    });
    return (resource) => tests.every((test) => test(resource));
}

const TEXTS = ['name', 'site', 'node', 'status', 'tags', 'pool', 'type', 'ip', 'mac', 'hastate'] as const;
const FIGURES = ['cpu', 'mem', 'uptime', 'maxdisk'] as const;

export const compareNames = new Intl.Collator('en', { numeric: true }).compare;

/** Tells whether an order such as "-cpu" follows a figure that keeps changing. */
export function orderMoves(order: string): boolean {
    return FIGURES.some((field) => field === order.replace(/^-/, ''));
}

/** Sorts by a field; "-" before it reverses the order. The id decides ties and unknown fields.
 * `keyOf` replaces the field. */
export function sortResources(
    resources: Resource[],
    order: string,
    keyOf?: (resource: Resource) => number,
): Resource[] {
    const sign = order.startsWith('-') ? -1 : 1;
    const name = order.replace(/^-/, '');
    const text = TEXTS.find((field) => field === name);
    const figure = FIGURES.find((field) => field === name) ?? 'vmid';
    const keyed = resources.map((resource) => ({
        resource,
        key: keyOf?.(resource) ?? (text ? sortKey(resource[text] ?? '') : resource[figure]),
    }));
    keyed.sort((a, b) =>
        a.key === b.key ? a.resource.vmid - b.resource.vmid : a.key < b.key ? -sign : sign,
    );
    return keyed.map(({ resource }) => resource);
}

/** Orders "web-9" before "Web-10": each number follows its length. For thousands of names, such keys are faster
 * than a collator, and this loop is faster than a regular expression. */
function sortKey(text: string): string {
    const isDigit = (at: number) =>
        at < text.length && text.charCodeAt(at) >= 48 && text.charCodeAt(at) <= 57;
    let key = '';
    let copied = 0;
    for (let at = 0; at < text.length; at++) {
        if (!isDigit(at)) continue;
        key += text.slice(copied, at);
        while (text[at] === '0' && isDigit(at + 1)) at++;
        copied = at;
        while (isDigit(at)) at++;
        key += Math.min(9, at - copied - 1);
    }
    return (key + text.slice(copied)).toLowerCase();
}

/** Returns the best matches: exact names, ids and addresses first, then names that begin with the text. */
export function searchResources(resources: Resource[], text: string, limit: number): Resource[] {
    const word = text.trim().toLowerCase();
    const ranks: Resource[][] = [[], [], []];
    for (const resource of resources.filter(makeFilter(text))) {
        const names = [resource.name, otherName(resource)].map((name) => name.toLowerCase());
        const exact =
            (word !== '' && names.includes(word)) ||
            String(resource.vmid) === word ||
            resource.ip?.split(',').includes(word);
        ranks[exact ? 0 : names.some((name) => name.startsWith(word)) ? 1 : 2].push(resource);
    }
    return ranks.flat().slice(0, limit);
}

/** Returns the ids from one to another, in the order of the list. Without `from` in it, the range is `to` alone. */
export function idsBetween(ids: string[], from: string, to: string): string[] {
    const end = ids.indexOf(to);
    const start = ids.includes(from) ? ids.indexOf(from) : end;
    return end < 0 ? [] : ids.slice(Math.min(start, end), Math.max(start, end) + 1);
}
