// The addresses of other sites. "/site/b/guest/100" is the place "/guest/100" at the site b.

/** The cluster that serves the page. */
export const LOCAL = 'local';

/** The user's account and desktops, the list of sites and the recovery plans belong to the local cluster. */
const LOCAL_PLACES = /^\/(me|desktops|sites|recovery|create\/plan)([/?]|$)/;
const LOCAL_METHODS = / \/(sites|access\/(ticket|openid)|cluster\/(sites|recovery|login-options))(\/|$)/;

/** Without a site, the address leads to the site that the page shows. */
export function atSite(site: string | undefined, place: string): string {
    return site ? `/site/${site}${place}` : place;
}

/** An address that names no site belongs to `current`. */
export function splitAddress(address: string, current: string): [site: string, place: string] {
    const [, site = current, rest] = /^\/site\/([a-z][a-z0-9-]*)(?:\/+|(?=\?|$))(.*)/.exec(address) ?? [];
    const place = rest === undefined ? address : `/${rest}`;
    return [LOCAL_PLACES.test(place) ? LOCAL : site, place];
}

export function siteOfMethod(method: string, current: string): string {
    return LOCAL_METHODS.test(method) ? LOCAL : current;
}

/** Throws if the path would leave the site's API. Parts of a path come from the site's own answers. */
export function apiUrl(site: string, path: string): string {
    if (site === LOCAL) return `/api2/json${path}`;
    const base = `/api2/json/sites/${encodeURIComponent(site)}/api`;
    if (!new URL(base + path, 'https://host').pathname.startsWith(`${base}/`)) throw new URIError(path);
    return base + path;
}
