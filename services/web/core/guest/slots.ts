// Assigns the visible rows of a long list to slots. Changing the elements of a slot costs much less than making them.

/** The slot of each row, by the key of the row. The order is that of the elements in the document. */
export type Slots = Map<unknown, { id: number; shape: unknown }>;

/**
 * `shapes` has the wanted rows by key. A row keeps its slot. With `reuses`, new rows take the slots and the positions
 * of the rows that have left, of the same shape if possible.
 */
export function assignSlots(old: Slots, shapes: Map<unknown, unknown>, reuses: boolean): Slots {
    const added = [...shapes.keys()].filter((key) => !old.has(key));
    const heirs = new Map<unknown, unknown>();
    for (const isExact of reuses ? [true, false] : []) {
        for (const [key, { shape }] of old) {
            if (shapes.has(key) || heirs.has(key)) continue;
            const at = added.findIndex((other) => !isExact || shapes.get(other) === shape);
            if (at >= 0) heirs.set(key, added.splice(at, 1)[0]);
        }
    }
    const slots: Slots = new Map();
    let last = 0;
    for (const [former, { id }] of old) {
        const key = heirs.get(former) ?? former;
        if (shapes.has(key)) slots.set(key, { id, shape: shapes.get(key) });
        last = Math.max(last, id);
    }
    for (const key of added) slots.set(key, { id: ++last, shape: shapes.get(key) });
    return slots;
}
