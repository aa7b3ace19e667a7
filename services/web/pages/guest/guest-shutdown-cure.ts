// Offers the shutdown that an action needs.
import { guestMenu } from '../../app/guest-actions';
import type { Guest } from '../../core/resource';
import type { Cure } from '../../ui/note';

/** A paused guest cannot shut down, so it has no offer. */
export function shutdownCure(guest: Guest): Cure | undefined {
    return guestMenu([guest], ['shutdown']).at(0);
}
