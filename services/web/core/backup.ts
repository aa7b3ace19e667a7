// Reads the configuration in a backup, and finds the root of its files.
import type { Values } from './schema';

/** Returns the current settings in the text of a guest's file, without its snapshots and notes. */
export function parseGuestFile(text: string): Values {
    const lines = text.split(/^\[/m)[0].split('\n');
    const pairs = lines.map((line) => /^([a-z][\w-]*):\s*(.*)$/.exec(line)?.slice(1, 3));
    return Object.fromEntries(pairs.filter((pair) => pair !== undefined));
}

// The folders above the root of a file system: an archive, or a disk and its volumes.
const WRAPPER = /^(root\.m?pxar\.didx|drive-[^/]+(\/(raw|part(\/\d+)?|lvm(\/[^/]+){0,2}))?)$/;

/** Returns the entry that a browser enters at once on its way to "/": the only folder, if it wraps the files. */
export function wrapperAmong<T extends { text: string; leaf: unknown }>(
    above: string[],
    entries: T[],
): T | undefined {
    const folders = entries.filter((entry) => !Number(entry.leaf));
    return folders.length === 1 && WRAPPER.test([...above, folders[0].text].join('/'))
        ? folders[0]
        : undefined;
}
