// The guests with a running action. The tree needs only this, so the code of the actions can load later.
import { signal } from '@preact/signals';

/** The running action, by the id of the guest. Only the server changes a guest's state. */
export const busyGuests = signal<ReadonlyMap<string, string>>(new Map());
