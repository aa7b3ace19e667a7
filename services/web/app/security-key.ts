// Passes WebAuthn options from the server to the browser, and its answer back. The server uses base64url.
interface Descriptor {
    type: 'public-key';
    id: string;
}

export interface KeyOptions {
    publicKey: {
        challenge: string;
        user?: { id: string };
        allowCredentials?: Descriptor[];
        excludeCredentials?: Descriptor[];
    };
}

function toBytes(text: string): Uint8Array {
    return Uint8Array.from(atob(text.replaceAll('-', '+').replaceAll('_', '/')), (c) => c.charCodeAt(0));
}

function toText(bytes: ArrayBuffer): string {
    const plain = btoa(String.fromCharCode(...new Uint8Array(bytes)));
    return plain.replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
}

/** Registers a key if the options name a user, and logs in with one otherwise. Returns the answer as JSON. */
export async function askSecurityKey({ publicKey: options }: KeyOptions): Promise<string> {
    const decode = (keys: Descriptor[] = []) => keys.map((key) => ({ ...key, id: toBytes(key.id) }));
    const publicKey: unknown = {
        ...options,
        challenge: toBytes(options.challenge),
        user: options.user && { ...options.user, id: toBytes(options.user.id) },
        allowCredentials: decode(options.allowCredentials),
        excludeCredentials: decode(options.excludeCredentials),
    };
    const credential = (await (options.user
        ? navigator.credentials.create({ publicKey: publicKey as PublicKeyCredentialCreationOptions })
        : navigator.credentials.get({
              publicKey: publicKey as PublicKeyCredentialRequestOptions,
          }))) as PublicKeyCredential;
    const parts = credential.response as unknown as Record<string, ArrayBuffer | undefined>;
    const names = ['clientDataJSON', 'attestationObject', 'authenticatorData', 'signature'];
    const response = Object.fromEntries(names.map((name) => [name, parts[name] && toText(parts[name])]));
    return JSON.stringify({ id: credential.id, rawId: credential.id, type: credential.type, response });
}
