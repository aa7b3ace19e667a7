// The text that the login shows.

/** The option holds one line, so a text with several lines is stored in base64. Other text stays as it is. */
export function decodeConsent(text: string): string {
    if (text.length % 4 !== 0 || !/^[A-Za-z0-9+/]+={0,2}$/.test(text)) return text;
    try {
        const bytes = Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
        return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
    } catch {
        return text;
    }
}
