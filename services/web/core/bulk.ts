// Runs one action for many items.

export interface Failed<Item> {
    item: Item;
    error: unknown;
}

/** Runs at most `width` actions at a time. Returns the failures in the order of the items. */
export async function runEach<Item>(items: Item[], width: number, action: (item: Item) => Promise<unknown>) {
    const failures: (Failed<Item> | undefined)[] = [];
    const queue = items.entries();
    const work = async () => {
        for (const [index, item] of queue) {
            try {
                await action(item);
            } catch (error) {
                failures[index] = { item, error };
            }
        }
    };
    await Promise.all(Array.from({ length: width }, work));
    return failures.filter((failure) => failure !== undefined);
}
