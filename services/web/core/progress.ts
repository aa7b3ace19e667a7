// Reads progress and results from the logs of tasks.
import { bulkLineBegins } from './wording';

export interface Progress {
    /** From 0 to 1. */
    share: number;
    detail: string;
}

/** Finds the progress in a line such as "downloaded 12 MiB of 40 MiB (30%)". */
export function progressOfLine(line: string): Progress | undefined {
    const percent = Number(/(\d+(?:\.\d+)?) ?%/.exec(line)?.[1]);
    return percent <= 100 ? { share: percent / 100, detail: line.trim() } : undefined;
}

/** Returns the last word of a bulk task on each guest: "OK" or an error. A guest without one was left out. */
export function resultsOfBulkLog(lines: string[]): Map<number, string> {
    const results = new Map<number, string>();
    for (const line of lines) {
        const [, warning, vmid, text] = /^(WARN: )?(?:VM|CT) (\d+): (.*)/.exec(line) ?? [];
        if (vmid && !bulkLineBegins(text)) results.set(Number(vmid), warning ? 'OK' : text);
    }
    return results;
}

/** Reads the log of a bulk action across sites. Returns "OK" or the error for each "SITE/ID". */
export function resultsOfSiteLog(lines: string[]): Map<string, string> {
    const found = lines.map((line) => /^([a-z][a-z0-9-]*\/\d+): (OK\b|.+)/.exec(line));
    return new Map(found.flatMap((match) => (match ? [[match[1], match[2]]] : [])));
}
