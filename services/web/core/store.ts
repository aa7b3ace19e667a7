// The resources of the cluster, with one signal each, so that a change repaints one row.
import { batch, signal, type Signal } from '@preact/signals';
import { completeRow, isGuest, type Resource, type ResourceRow } from './resource';

/** The fields by which lists filter and trees group. */
const LABELS = [
    'name',
    'plainName',
    'identity',
    'display-name',
    'node',
    'status',
    'qmpstatus',
    'tags',
    'pool',
    'template',
    'owner',
    'ip',
    'mac',
] as const;

export class Store {
    private cells = new Map<string, Signal<Resource>>();

    /** Changes when a resource comes or goes. */
    readonly ids = signal<string[]>([]);
    /** Counts the changes of ids, names, nodes, states, tags and pools. */
    readonly labels = signal(0);
    /** Counts all updates, including those of figures. */
    readonly updates = signal(0);

    /** Returns a resource, and subscribes the caller to it. */
    get(id: string): Resource | undefined {
        void this.ids.value;
        return this.cells.get(id)?.value;
    }

    /** Returns a resource without subscribing. */
    peek(id: string): Resource | undefined {
        return this.cells.get(id)?.peek();
    }

    /** Returns the resources of the given types without subscribing. */
    peekAll(...types: string[]): Resource[] {
        const found = [];
        for (const cell of this.cells.values()) {
            const resource = cell.peek();
            if (types.includes(resource.type)) found.push(resource);
        }
        return found;
    }

    /** Replaces everything with a full answer. */
    load(rows: ResourceRow[]): void {
        const present = new Set(rows.map((row) => row.id));
        const gone = [...this.cells.keys()].filter((id) => !present.has(id));
        this.commit(rows.map(completeRow), gone);
    }

    /**
     * Applies the rows of an event in their order; several may change the same resource.
     * Returns false if a row changes a resource that the store does not have.
     */
    apply(rows: ResourceRow[]): boolean {
        const changed = new Map<string, Resource>();
        const gone = new Set<string>();
        let knowsAll = true;
        for (const row of rows) {
            const old = gone.has(row.id) ? undefined : (changed.get(row.id) ?? this.peek(row.id));
            if (row.gone) {
                changed.delete(row.id);
                gone.add(row.id);
            } else if (old || row.type) {
                changed.set(row.id, merge(old, row));
                gone.delete(row.id);
            } else {
                knowsAll = false;
            }
        }
        this.commit([...changed.values()], [...gone]);
        return knowsAll;
    }

    private commit(resources: Resource[], gone: string[]): void {
        batch(() => {
            let membersChanged = false;
            let labelsChanged = false;
            for (const resource of resources) {
                const cell = this.cells.get(resource.id);
                if (!cell) {
                    this.cells.set(resource.id, signal(resource));
                    membersChanged = true;
                } else if (differ(cell.peek(), resource)) {
                    labelsChanged ||= LABELS.some((key) => cell.peek()[key] !== resource[key]);
                    cell.value = resource;
                }
            }
            for (const id of gone) membersChanged = this.cells.delete(id) || membersChanged;
            if (membersChanged) this.ids.value = [...this.cells.keys()];
            if (membersChanged || labelsChanged) this.labels.value++;
            this.updates.value++;
        });
    }
}

function merge(old: Resource | undefined, row: ResourceRow): Resource {
    const isPlain = !('name' in row || 'display-name' in row || Object.values(row).includes(null));
    if (old && isPlain) return { ...old, ...row } as Resource;
    return completeRow({ ...old, ...(old && isGuest(old) && { name: old.plainName ?? null }), ...row });
}

function differ(a: Resource, b: Resource): boolean {
    let key: keyof Resource;
    for (key in b) if (a[key] !== b[key]) return true;
    for (key in a) if (!(key in b)) return true;
    return false;
}
