// Bytes or text in UTF-8 as base64, for the parameters that the API wants in that form.

export function bytesToBase64(bytes: Uint8Array): string {
    return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));
}

export function bytesFromBase64(value: string): Uint8Array<ArrayBuffer> {
    return Uint8Array.from(atob(value), (letter) => letter.charCodeAt(0));
}

export function toBase64(text: string): string {
    return bytesToBase64(new TextEncoder().encode(text));
}

/** Returns '' for a value that is not base64. */
export function fromBase64(value: string): string {
    try {
        return new TextDecoder().decode(bytesFromBase64(value));
    } catch {
        return '';
    }
}
