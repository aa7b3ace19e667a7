// The name under which a storage keeps an upload.

/** The storage replaces each byte that is not a letter, a digit, "-", "_" or ".". */
export function storedName(filename: string): string {
    return String.fromCharCode(...new TextEncoder().encode(filename)).replace(/[^\w.-]/g, '_');
}
