// The entries of the gallery of new guests, and the choices that follow from one.

export type GuestKind = 'vm' | 'ct';

export interface Tile {
    title: string;
    detail: string;
    /** The query of the form, or an address. */
    href: string;
    /** More text for the search. */
    words?: string;
    /** Only a search shows it. */
    hidden?: boolean;
    /** Why the user cannot use it. The gallery then leaves it out. */
    refusal?: string;
}

/** What the form is about. "iso" and "oci" have an input for the image. */
export type ImageKind = 'catalogue' | 'disk' | 'iso' | 'template' | 'oci';

export function kindOfImage(kind: GuestKind, image: string): ImageKind {
    if (kind === 'vm' && (image === '' || image.includes(':iso/'))) return 'iso';
    if (image.includes(':vztmpl/')) return 'template';
    if (kind === 'ct' && (image === '' || /[:/@]/.test(image))) return 'oci';
    return image.includes(':') ? 'disk' : 'catalogue';
}

export function fileOf(volid: string): string {
    return volid.replace(/^[^/]*\//, '');
}

export function isDriverIso(volid: string): boolean {
    return /^virtio-win/i.test(fileOf(volid));
}

export function presetOfIso(volid: string): string {
    return /(^|[^a-z])(win|windows)([^a-z]|$)|^(server_eval|.*_client[a-z]*eval)/i.test(fileOf(volid))
        ? 'windows-11'
        : 'linux';
}

/** "debian-13" and the id 104 give "debian-104". */
export function proposeName(image: string, preset: string, vmid: string): string {
    const last = image.replace(/.*\//, '').toLowerCase();
    const word = preset.startsWith('windows') ? 'windows' : (/[a-z]+/.exec(last)?.[0] ?? 'guest');
    return `${word.slice(0, 40)}-${vmid}`;
}

export function searchTiles(all: Tile[], text: string): Tile[] {
    const tiles = all.filter(({ refusal }) => !refusal);
    const wanted = text.toLowerCase().split(/\s+/).filter(Boolean);
    if (wanted.length === 0) return tiles.filter((tile) => !tile.hidden);
    const textOf = (tile: Tile) => `${tile.title} ${tile.words ?? ''}`.toLowerCase();
    return tiles.filter((tile) => wanted.every((word) => textOf(tile).includes(word)));
}

/** The letters leave out those that look alike, or that common keyboard layouts swap. */
export function passwordOf(random: Uint8Array): string {
    const letters = 'bcdefghjknprstuvBCDFGHKP23456789';
    return Array.from(random, (byte) => letters[byte % letters.length]).join('');
}

/** Splits "disk.iso.gz" for a download that unpacks it. A container template stays packed. */
export function splitCompression(name: string, content: string): { filename: string; compression: string } {
    const match = content === 'vztmpl' ? null : /^(.+)\.(gz|lzo|zst|bz2|xz)$/.exec(name);
    return { filename: match?.[1] ?? name, compression: match?.[2] ?? '' };
}

export function algorithmOf(checksum: string): string {
    const names: Record<number, string> = {
        32: 'md5',
        40: 'sha1',
        56: 'sha224',
        64: 'sha256',
        96: 'sha384',
        128: 'sha512',
    };
    return checksum.trim() ? (names[checksum.trim().length] ?? 'sha256') : '';
}
