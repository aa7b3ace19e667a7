// Reads the report of an import from Proxmox VE, and edits the parameters that adjust the import.
import type { Api } from '../gen/api';
import { splitList, type Values } from './schema';

export type Report = Api['GET /cluster/import/pve/report']['out'];
export type Entry = NonNullable<Report['entries']>[number];

export const LEVELS = ['error', 'warning', 'change', 'add', 'keep', 'skip'] as const;
export const PARTS = ['guests', 'storages', 'accounts', 'firewall', 'sdn', 'ha', 'jobs', 'settings'] as const;

/** A dry run, and the choices that it had. */
export interface Plan {
    upid: string;
    choices: Values;
}

/** An empty level or part stands for all. */
export function countEntries({ counts = [] }: Report, level: string, part = ''): number {
    return counts
        .filter((row) => (!level || row.level === level) && (!part || row.part === part))
        .reduce((sum, { count = 0 }) => sum + count, 0);
}

export function toggleItem(list: string, item: string): string {
    const items = splitList(list);
    return (items.includes(item) ? items.filter((other) => other !== item) : [...items, item]).join(',');
}

/** `map` has pairs OLD:NEW. */
export function targetIn(map: string, source: string): string | undefined {
    return splitList(map)
        .find((pair) => pair.startsWith(`${source}:`))
        ?.slice(source.length + 1);
}

export function withPair(map: string, source: string, target: string): string {
    const others = splitList(map).filter((pair) => !pair.startsWith(`${source}:`));
    return [...others, `${source}:${target}`].join(',');
}

/** The user may import only what the report shows. Another administrator can replace the report at any time. */
export function judgePlan(
    report: Report,
    plan: Plan,
    choices: Values,
): 'outdated' | 'hasErrors' | 'nothingToDo' | 'ready' {
    const isChanged = Object.keys(choices).some((name) => choices[name] !== plan.choices[name]);
    if (isChanged || report.upid !== plan.upid) return 'outdated';
    if (countEntries(report, 'error') > 0) return 'hasErrors';
    return report.changes ? 'ready' : 'nothingToDo';
}
