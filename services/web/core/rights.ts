// Reads the answer of GET /access/permissions. The server decides; the page only disables what would fail.

/** Privileges by path. The value 1 means that a privilege also holds below the path. */
export type Permissions = Record<string, Record<string, number>>;

export function allows(permissions: Permissions, path: string, privilege: string): boolean {
    if (permissions[path]) return privilege in permissions[path];
    for (let above = path; above !== '/';) {
        above = above.slice(0, above.lastIndexOf('/')) || '/';
        if (!permissions[above]) continue;
        // The sites inherit only the role Administrator, which is the one built-in role with this privilege.
        const isCut = above === '/' && path.startsWith('/sites') && !permissions[above]['Permissions.Modify'];
        return !isCut && Boolean(permissions[above][privilege]);
    }
    return false;
}

/** The value of a parameter that the user has yet to choose. A rule holds if it holds for some value. */
export const SOME = '*';
/** The value of a parameter that stands for all objects of its kind, so that only an inherited privilege counts. */
export const EVERY = '**';

/** A `Perm` of proto/atoll/api/v1/options.proto. Every condition that is given must hold. */
export interface Rule {
    path?: string;
    any?: string[];
    all?: string[];
    or?: Rule[];
    and?: Rule[];
    when?: string[];
    self?: string;
    code?: boolean;
}

/** What the user lacks. Without a privilege, the call is allowed only for another user. */
export interface Lack {
    privileges: string[];
    path: string;
}

/** A role on a guest may include Sys.Audit, but there it has no effect. */
const WITHOUT_SYSTEM = /^\/(sites|fleets|vms|storage|pool)(\/|$)/;

/** Tells whether the user has a system privilege, on a path where it has an effect. */
export function hasSystemRights(permissions: Permissions): boolean {
    return Object.entries(permissions).some(
        ([path, held]) =>
            !WITHOUT_SYSTEM.test(path) && Object.keys(held).some((name) => name.startsWith('Sys.')),
    );
}

/** Tells whether the user has nothing beyond the rights that a desktop pool grants on single guests. */
export function hasOnlyDesktopRights(permissions: Permissions): boolean {
    return Object.entries(permissions).every(([path, held]) =>
        Object.keys(held).every(
            (name) => path.startsWith('/vms/') && /^VM\.(Audit|Console|PowerMgmt)$/.test(name),
        ),
    );
}
