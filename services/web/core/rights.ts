// Reads the answer of GET /access/permissions. The server decides; the page only disables what would fail.

/** Privileges by path. The value 1 means that a privilege also holds below the path. */
export type Permissions = Record<string, Record<string, number>>;

export function allows(permissions: Permissions, path: string, privilege: string): boolean {
    if (permissions[path]) return privilege in permissions[path];
    for (let above = path; above !== '/';) {
        above = above.slice(0, above.lastIndexOf('/')) || '/';
        if (permissions[above]) return Boolean(permissions[above][privilege]);
    }
    return false;
}

/** Tells whether the user has the privilege on the path or on one below it. */
export function allowsBelow(permissions: Permissions, path: string, privilege: string): boolean {
    const below = Object.keys(permissions).filter((other) => other.startsWith(`${path}/`));
    return [path, ...below].some((other) => allows(permissions, other, privilege));
}

/** A role on a guest may include Sys.Audit, but there it has no effect. */
const EFFECTIVE_BELOW: Record<string, string[]> = {
    sites: [],
    fleets: ['Permissions'],
    vms: ['VM', 'Permissions'],
    storage: ['Datastore', 'Permissions'],
    pool: ['VM', 'Datastore', 'Pool', 'Permissions'],
};

/** Tells whether the user has a privilege that begins with the prefix, on a path where it has an effect. */
export function allowsAnywhere(permissions: Permissions, prefix: string): boolean {
    return Object.entries(permissions).some(([path, held]) => {
        const effective = EFFECTIVE_BELOW[path.split('/')[1]]?.includes(prefix.split('.')[0]) ?? true;
        return effective && Object.keys(held).some((name) => name.startsWith(prefix));
    });
}

/** Tells whether the user has nothing beyond the rights that a desktop pool grants on single guests. */
export function hasOnlyDesktopRights(permissions: Permissions): boolean {
    return Object.entries(permissions).every(([path, held]) =>
        Object.keys(held).every(
            (name) => path.startsWith('/vms/') && /^VM\.(Audit|Console|PowerMgmt)$/.test(name),
        ),
    );
}
