// Groups resources for the tree.
import { compareNames } from './filter';
import { isGuest, splitTags, type Resource } from './resource';

export type TreeView = 'node' | 'type' | 'pool' | 'tag';

export interface Group {
    /** Empty for the guests without a pool or tag. */
    name: string;
    members: Resource[];
    /** The group is a fleet, a desktop pool or a Kubernetes cluster. Its name is the `owner` of its members. */
    isFleet?: boolean;
}

function groupsOf(resource: Resource, view: TreeView): string[] {
    if (view === 'node' || view === 'type') return [resource[view]];
    if (!isGuest(resource)) return [];
    const names = view === 'pool' ? [resource.pool] : [...new Set(splitTags(resource.tags))];
    return names.length ? names : [''];
}

const isInFleet = ({ owner = '' }: Resource) => /^(fleet|desktop|kubernetes)\//.test(owner);

/**
 * In a group, the guests come first, by id. A node or pool without members is a group too. By node and by kind, each
 * fleet is one group at the end, wherever its members run.
 */
export function groupResources(resources: Resource[], view: TreeView): Group[] {
    const [groups, fleets] = [new Map<string, Resource[]>(), new Map<string, Resource[]>()];
    const membersOf = (name: string, all = groups) => all.get(name) ?? all.set(name, []).get(name)!;
    for (const resource of resources) {
        if (resource.type === view) membersOf(resource.name);
        else if ((view === 'node' || view === 'type') && isInFleet(resource))
            membersOf(resource.owner!, fleets).push(resource);
        else if (resource.type !== 'pool')
            groupsOf(resource, view).forEach((name) => membersOf(name).push(resource));
    }
    return [...sortGroups(groups), ...sortGroups(fleets).map((group) => ({ ...group, isFleet: true }))];
}

function sortGroups(groups: Map<string, Resource[]>): Group[] {
    const byId = (a: Resource, b: Resource) =>
        (a.vmid || Infinity) - (b.vmid || Infinity) || compareNames(a.id, b.id);
    return [...groups]
        .map(([name, members]) => ({ name, members: members.sort(byId) }))
        .sort((a, b) => Number(!a.name) - Number(!b.name) || compareNames(a.name, b.name));
}
