// The name under which a storage keeps an upload.

/** The storage keeps letters of any script, digits and "-_.". macOS splits letters into parts, which this joins again. */
export function storedName(filename: string): string {
    return filename.normalize('NFC').replace(/[^\p{L}\p{M}\p{N}_.-]|\u3164/gu, '_');
}
