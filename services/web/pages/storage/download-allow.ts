// Finds the address of a server that downloads may not reach, and offers to allow it.
import { call } from '../../app/api';
import { may } from '../../app/rights';
import { splitList } from '../../core/schema';
import { runChange } from '../../forms/data';
import type { FormNote } from '../../forms/use-form';
import { t } from '../../texts/gallery';

/** Returns undefined if nothing is refused, or if the user could not allow it. Never throws. */
export async function findRefused(node: string, url: string): Promise<string | undefined> {
    if (!may('PUT /cluster/options')) return undefined;
    const params = { node, url: url.replace(/\/\/[^/]*@/, '//') };
    const check = await call('GET /nodes/{node}/query-url-refusal', params).catch(() => undefined);
    return check?.['refused-address'];
}

/** The same for an image of the catalogue. A template may come from any source of templates. */
export async function findRefusedSource(
    node: string,
    image: string,
    isTemplate: boolean,
): Promise<string | undefined> {
    if (!may('PUT /cluster/options')) return undefined;
    const sources = await call('GET /cluster/image-sources', {}).catch(() => []);
    const urls = sources.flatMap(({ id, type, url = '', disable }) =>
        !disable && (isTemplate ? type === 'templates' : id === image) ? url : [],
    );
    return (await Promise.all(urls.map((url) => findRefused(node, url)))).find(Boolean);
}

export async function allowAddress(address: string): Promise<void> {
    const allowed = splitList((await call('GET /cluster/options', {}))['download-allow'] ?? '');
    await call('PUT /cluster/options', { 'download-allow': [...allowed, address].join(',') });
}

export function refusalNote(address: string, onAllowed: () => void): FormNote {
    const run = () =>
        void runChange(`${t('allowAddress')} · ${address}`, allowAddress(address).then(onAllowed));
    return { tone: 'bad', text: t('addressRefused', { address }), cure: { label: t('allowAddress'), run } };
}
