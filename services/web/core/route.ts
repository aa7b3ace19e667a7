// Matches an address against the pattern of a place.

export type RouteParams = Record<string, string>;

/** In a pattern, ":name" stands for one segment and ":name?" for an optional one. Returns null without a match. */
export function matchRoute(pattern: string, path: string): RouteParams | null {
    const wanted = pattern.split('/').filter(Boolean);
    const given = path.split('/').filter(Boolean);
    if (given.length > wanted.length) return null;
    const params: RouteParams = {};
    for (const [index, part] of wanted.entries()) {
        const segment = given[index];
        if (segment === undefined) return part.endsWith('?') ? params : null;
        if (part.startsWith(':')) params[part.replace(/[:?]/g, '')] = decode(segment);
        else if (part !== segment) return null;
    }
    return params;
}

function decode(segment: string): string {
    try {
        return decodeURIComponent(segment);
    } catch {
        return segment;
    }
}

/** Returns today's address for an old console link such as "/?console=kvm&vmid=100", or null. */
export function consoleLink(query: URLSearchParams): string | null {
    const kind = query.get('console');
    const vmid = query.get('vmid') ?? '';
    const node = query.get('node');
    if ((kind === 'kvm' || kind === 'lxc') && /^\d+$/.test(vmid)) return `/guest/${vmid}/console`;
    if (kind === 'shell' && node) return `/node/${encodeURIComponent(node)}/shell`;
    return null;
}
