// Reads and writes the conditions of a notification rule on the fields of an event.

export interface FieldRule {
    isPattern: boolean;
    field: string;
    /** A pattern is one value. */
    values: string[];
}

/** Reads "exact:type=vzdump,fencing" or "regex:hostname=^web". Without a prefix, a rule is exact. */
export function parseFieldRule(text: string): FieldRule | undefined {
    const [, kind, field, rest] = /^(?:(exact|regex):)?([^=]+)=(.*)$/.exec(text) ?? [];
    if (!field) return undefined;
    const isPattern = kind === 'regex';
    return { isPattern, field, values: isPattern ? [rest] : rest.split(',').map((value) => value.trim()) };
}

function findEventRule(lines: string[]): number {
    return lines.map(parseFieldRule).findIndex((rule) => rule?.field === 'type' && !rule.isPattern);
}

/** `rules` has one condition on each line. Returns the types of events that the first such condition names. */
export function eventsOf(rules: string): string[] {
    const lines = rules.split('\n');
    return parseFieldRule(lines[findEventRule(lines)] ?? '')?.values.filter(Boolean) ?? [];
}

/** Replaces that condition, and keeps the others. */
export function withEvents(rules: string, events: string[]): string {
    const lines = rules.split('\n').filter(Boolean);
    const at = findEventRule(lines);
    const own = events.length > 0 ? [`exact:type=${events.join(',')}`] : [];
    return lines.toSpliced(Math.max(0, at), at < 0 ? 0 : 1, ...own).join('\n');
}
