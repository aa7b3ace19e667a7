// The site that this document shows. It never changes, because the way to another site loads the page anew.
// So no undo, upload or console can outlive its site and reach another one.
import { LOCAL, splitAddress } from '../core/site';

export const currentSite =
    location.pathname === '/console.html'
        ? (new URLSearchParams(location.search).get('site') ?? LOCAL)
        : splitAddress(location.pathname, LOCAL)[0];

export const isLocal = currentSite === LOCAL;

/** Returns "b/100" for an id or a name at the site b. In the local cluster's page, its own things have no prefix. */
export function withSite(name: string | number, site?: string): string {
    return site || !isLocal ? `${site ?? currentSite}/${name}` : String(name);
}
