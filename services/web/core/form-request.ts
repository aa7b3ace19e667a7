// Turns the content of a form into a request, into the request that undoes it, and into a command.
import { fieldOf, isOn, type Field, type Fields, type MethodSchema, type Values } from './schema';
import { LOCAL } from './site';

/** Returns the values that are set. */
export function filled(values: Values): Values {
    return Object.fromEntries(Object.entries(values).filter(([, value]) => value !== ''));
}

/**
 * Returns the parameters that change `before` into `after`. A cleared value goes into `delete` if the method
 * takes a list of settings there. Otherwise it is sent empty, or as the default of a number or a switch.
 */
export function changes(fields: Fields, before: Values, after: Values): Values {
    const request: Values = {};
    const cleared: string[] = [];
    for (const [name, value] of Object.entries(after)) {
        const field = fieldOf(fields, name);
        if (!field || value === (before[name] ?? '')) continue;
        if (value !== '') request[name] = value;
        else if (fields.delete?.type === 'string') cleared.push(name);
        else request[name] = field.type === 'string' ? '' : String(Number(field.default ?? 0));
    }
    return cleared.length > 0 ? { ...request, delete: cleared.join(',') } : request;
}

/** Returns the value of a switch after a click. A switch that returns to its default stays unset, if it was unset. */
export function switchValue(field: Field, clicked: string, stored = ''): string {
    return stored === '' && isOn(clicked) === isOn(field.default) ? '' : clicked;
}

/** Returns the parameters that take a change back, or undefined if it replaced a secret, which nobody can read. */
export function opposite(fields: Fields, before: Values, after: Values): Values | undefined {
    const names = Object.keys(after).filter((name) => after[name] !== (before[name] ?? ''));
    if (names.some((name) => fieldOf(fields, name)?.secret)) return undefined;
    return changes(fields, after, Object.fromEntries(names.map((name) => [name, before[name] ?? ''])));
}

/**
 * Like opposite(), for two complete states of a thing. So it also takes back what the server changed along
 * the way. It leaves unused disks alone, because deleting one destroys its data.
 */
export function restoring(fields: Fields, before: Values, now: Values): Values | undefined {
    const names = Object.keys({ ...before, ...now }).filter((name) => !/^(digest|unused\d+)$/.test(name));
    return opposite(fields, before, Object.fromEntries(names.map((name) => [name, now[name] ?? ''])));
}

/** Returns the settings that a request changes, and that are no longer as the user saw them. */
export function overtaken(request: Values, seen: Values, now: Values): string[] {
    const { digest: _, delete: deleted, ...set } = request;
    const names = [...Object.keys(set), ...(deleted?.split(',') ?? [])];
    return names.filter((name) => (seen[name] ?? '') !== (now[name] ?? ''));
}

/** Returns the settings whose edits would overwrite a change since `base`. An edit may be of one part, as "net0.tag". */
export function overruledEdits(edits: Values, base: Values, now: Values): string[] {
    const edited = new Set(Object.keys(edits).map((name) => name.split('.')[0]));
    return Object.keys(base).filter(
        (name) => edited.has(name) && ![base[name], edits[name]].includes(now[name] ?? ''),
    );
}

export type Slip = 'needsInteger' | 'needsNumber' | 'needsAtLeast' | 'needsAtMost' | 'needsPrefix';

const NEEDS_PREFIX = /^(CIDR(v[46])?|FullRangeCIDR|pve-ipv[46]-config)$/;

/** Returns what is certainly wrong with a text. The server checks the rest. */
export function slipOf({ type, list, format = '', min, max }: Field, text: string): Slip | undefined {
    if (list || text.trim() === '') return undefined;
    if (type === 'string')
        return NEEDS_PREFIX.test(format) && /^[^/]*[.:][^/]*$/.test(text) ? 'needsPrefix' : undefined;
    if (type === 'integer' && !/^\s*[-+]?\d*\s*$/.test(text)) return 'needsInteger';
    if (type === 'number' && !/^[-+\d.eE\s]*$/.test(text)) return 'needsNumber';
    if (min !== undefined && Number(text) < min) return 'needsAtLeast';
    return max !== undefined && Number(text) > max ? 'needsAtMost' : undefined;
}

const SECRET_NAME = /password|secret|token$|(^|-)key$|^(data|keyring|headers?)$/;
const SECRET_TEXT = /:\/\/[^/\s]*@|(passw(or)?d|secret|token)[\w-]*=|PRIVATE KEY/i;

/** Returns the values that a draft may store. */
export function withoutSecrets(fields: Fields, values: Values): Values {
    const isSecret = ([name, text]: string[]) =>
        fieldOf(fields, name)?.secret || SECRET_NAME.test(name) || SECRET_TEXT.test(text);
    return Object.fromEntries(Object.entries(values).filter((pair) => !isSecret(pair)));
}

export function shellQuote(text: string): string {
    return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}

/** Returns the `atoll` command for a request. `mask` replaces each secret; with "-", the command reads it from its input. */
export function commandText(method: MethodSchema, request: Values, mask = '-', site = LOCAL): string {
    const options = Object.entries(request).flatMap(([name, value]) => {
        const field = fieldOf(method.fields, name);
        if (name === 'digest') return [];
        if (field?.secret) return [`--${name} ${mask}`];
        // After "=", the command takes a leading "-" or "@" literally.
        return (field?.list ? value.split('\n') : [value]).map(
            (item) => `--${name}${/^[-@]/.test(item) ? '=' : ' '}${shellQuote(item)}`,
        );
    });
    const program = site === LOCAL ? 'atoll' : `atoll --site ${site}`;
    return [`${program} ${method.command}`, ...options].join(' \\\n  ');
}
