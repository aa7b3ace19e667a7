// Tells which features the cluster does not use, so that a row of tabs can fold them away.
import { request } from '../app/api';
import { stored } from '../app/settings';
import { withSite } from '../app/site';
import { useFresh, type Row } from './data';

/** The last answers, so that a row does not jump each time it is shown. */
const known = stored<Record<string, boolean>>('usedFeatures', {});

/** The path of a list, or that and a test for the entries that a user has made. */
export type Probe = string | [path: string, counts: (row: Row) => boolean];

/** A list that cannot be read counts as used. */
async function isUsed(probe: Probe): Promise<boolean> {
    const [path, counts] = typeof probe === 'string' ? [probe, Boolean] : probe;
    return request<Row[]>(`GET ${path}`).then(
        (rows) => rows.some(counts),
        () => true,
    );
}

/** Takes a probe for each address. The result tells whether the list of an address is empty. */
export function useUnused(probes: Record<string, Probe>): (href: string) => boolean {
    useFresh(Object.keys(probes).join(), async () => {
        const ask = async ([href, probe]: [string, Probe]) => [withSite(href), await isUsed(probe)];
        const answers = await Promise.all(Object.entries(probes).map(ask));
        known.value = { ...known.peek(), ...Object.fromEntries(answers) };
    });
    return (href) => href in probes && !known.value[withSite(href)];
}
