// Reads what a user types into the forms for a login and for joining a cluster.

/** A name may be an email address, so only a known realm after its last "@" counts as one. */
export function withRealm(name: string, chosen: string, realms: string[]): string {
    return realms.some((realm) => name.endsWith(`@${realm}`)) ? name : `${name}@${chosen}`;
}

/** A join token is ADDRESS:PORT/FINGERPRINT/SECRET. A pasted one may have been wrapped on its way. */
export function readJoinToken(text: string): { token: string; address: string } {
    const token = text.replace(/\s/g, '');
    return { token, address: /^\[?([^/]+?)\]?:\d+\//.exec(token)?.[1] ?? '' };
}
