// The connection file for remote-viewer.
import { saveFile } from '../ui/save';
import { request } from './api';

/** `path` is the API path of the guest. The ticket in the file expires soon. */
export async function saveSpiceFile(path: string, name: string): Promise<void> {
    const settings = await request<Record<string, string>>(`POST ${path}/spiceproxy`);
    const lines = Object.entries(settings).map(([key, value]) => `${key}=${value}\n`);
    saveFile(new Blob(['[virt-viewer]\n', ...lines], { type: 'application/x-virt-viewer' }), `${name}.vv`);
}
