// The only code of the page that reads Atoll's own sentences. These come without a code: task results, log lines and
// status texts. Proxmox VE and stored tasks have them too, so a pattern stays even if its sentence changes.

const STOPPED = 'interrupted by signal';

/** Tells whether the result of a task is "WARNINGS: N". */
export function endsWithWarnings(status: string): boolean {
    return status.startsWith('WARNINGS');
}

/** Tells whether a failed bulk task has tried all its guests. */
export function bulkRanToEnd(status: string): boolean {
    return /^\d+ of \d+ guests failed/.test(status);
}

/** Tells whether a guest's error comes only from a stop of its bulk task. */
export function bulkStoppedGuest(status: string, error: string): boolean {
    return status === STOPPED && /interrupted|stopped/.test(error);
}

/** Tells whether a line about a guest in the log of a bulk task announces its action. */
export function bulkLineBegins(text: string): boolean {
    return /^(start|stop|suspend|migrate to \S+)$/.test(text);
}

/** Reads the status text of the HA manager. */
export function managerIsSilent(status = ''): boolean {
    return status.includes('dead?');
}

/** Reads the status text of a node's HA agent. */
export function agentInMaintenance(status = ''): boolean {
    return status.includes('(maintenance');
}

/** Returns the ids of the replication jobs in a node's list of failed jobs. */
export function failedReplications(jobs: string): string[] {
    return [...jobs.matchAll(/replication (\S+) failed/g)].map(([, id]) => id);
}

/** Reads the reason for which QEMU has paused a VM. */
export function readPause(reason = ''): { disk: string; lacksSpace: boolean } {
    return { disk: /\w+\d$/.exec(reason)?.[0] ?? '?', lacksSpace: reason.startsWith('no space') };
}

/** Cuts a lock-out's message down to its cause, for display. Another wording stays whole. */
export function lockOutCause(message: string): string {
    return /(the change would cut .*)\. Allow that address first/s.exec(message)?.[1] ?? message;
}

/**
 * Finds the sentence of the server among English templates such as "rule {{pos}} of {{file}}". The first that fits
 * counts. Returns its key and its values.
 */
export function matchSentence(templates: Record<string, string>, text: string) {
    for (const [key, template] of Object.entries(templates)) {
        const pattern = template.replace(/[.*+?^$()|[\]\\]/g, '\\$&').replace(/\{\{(\w+)\}\}/g, '(?<$1>.+?)');
        const match = new RegExp(`^${pattern}$`).exec(text);
        if (match) return { key, values: { ...match.groups } };
    }
    return undefined;
}
