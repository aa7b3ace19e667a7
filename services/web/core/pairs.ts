// Mappings of storages or networks, such as "fast:ssd,local". A name alone is the target of all other sources.
import { splitList } from './schema';

/** The source '' stands for all others. */
export function parsePairs(text: string): Map<string, string> {
    return new Map(
        splitList(text).map(
            (item) => (item.includes(':') ? item.split(':', 2) : ['', item]) as [string, string],
        ),
    );
}

/** An empty target removes the pair. */
export function withPair(text: string, source: string, target: string): string {
    return [...parsePairs(text).set(source, target)]
        .filter(([, to]) => to)
        .map(([from, to]) => (from ? `${from}:${to}` : to))
        .join(',');
}
