// Turns a method such as "GET /nodes/{node}/status" and its parameters into a URL and a body.
import { apiUrl } from './site';

export type Params = Record<string, unknown>;

export interface Encoded {
    verb: string;
    url: string;
    body?: URLSearchParams;
}

/** Leaves out undefined and null. A boolean becomes 1 or 0, and an array repeats its key. */
export function encodeRequest(method: string, params: Params, site: string): Encoded {
    const [verb, template] = method.split(' ');
    const rest = { ...params };
    const path = template.replace(/\{(.+?)\}/g, (_, name: string) => {
        delete rest[name];
        return encodeURIComponent(String(params[name]));
    });
    const form = new URLSearchParams();
    for (const [name, given] of Object.entries(rest)) {
        for (const value of [given ?? []].flat()) {
            form.append(name, String(typeof value === 'boolean' ? Number(value) : value));
        }
    }
    const url = apiUrl(site, path);
    if (verb === 'POST' || verb === 'PUT') return { verb, url, body: form };
    return { verb, url: form.size ? `${url}?${form}` : url };
}
