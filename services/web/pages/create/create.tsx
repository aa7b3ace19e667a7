// The places for a new VM and a new container: the gallery, and then the form for the chosen image.
import { call } from '../../app/api';
import { resourcesOf } from '../../app/resources';
import { may } from '../../app/rights';
import { query } from '../../app/router';
import type { GuestKind } from '../../core/guest/gallery';
import { storageNames, volumeIds } from '../../forms/choices';
import { useFresh } from '../../forms/data';
import { closePanel, Panel, Split } from '../../forms/panel';
import type { Api } from '../../gen/api';
import { Loaded } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { t } from '../../texts/gallery';
import { LaunchForm } from './create-form';
import { Gallery } from './create-gallery';
import { DownloadPanel } from '../storage/storage-download';
import { UploadPanel } from '../storage/storage-upload';

/** What a node offers for new guests. */
export interface Stock {
    node: string;
    images: Api['GET /nodes/{node}/images']['out'];
    /** Disk images or container templates. */
    volumes: string[];
    isos: string[];
}

export function onlineNodes(): string[] {
    return resourcesOf('node')
        .filter((item) => item.status === 'online')
        .map((item) => item.node)
        .sort();
}

/** Returns the first storage to which the user may add such files. */
export function storageFor(node: string, content: string): string | undefined {
    return storageNames(node, content).find((name) =>
        may('POST /nodes/{node}/storage/{storage}/upload', { storage: name }),
    );
}

async function readStock(node: string, kind: GuestKind): Promise<Stock> {
    const [images, volumes, isos] = await Promise.all([
        call('GET /nodes/{node}/images', { node }),
        volumeIds(node, kind === 'vm' ? 'import' : 'vztmpl'),
        kind === 'vm' ? volumeIds(node, 'iso') : [],
    ]);
    return { node, images, volumes, isos };
}

function Transfer({ node }: { node: string }) {
    const action = query.value.get('action');
    const content = query.value.get('for') ?? 'iso';
    const storage = storageFor(node, content);
    if (action !== 'upload' && action !== 'download') return null;
    if (!storage) {
        return (
            <Panel title={common('storage')} onClose={closePanel}>
                <p>{t('noStorage')}</p>
            </Panel>
        );
    }
    const Form = action === 'upload' ? UploadPanel : DownloadPanel;
    return <Form key={content} target={{ node, storage, content }} />;
}

export function CreateGuest({ kind }: { kind: GuestKind }) {
    const nodes = onlineNodes();
    const node = nodes.find((name) => name === query.value.get('node')) ?? nodes[0] ?? '';
    const stock = useFresh(`${kind} ${node} ${storageNames(node)}`, () => readStock(node, kind));
    const image = query.value.get('image') ?? '';
    const preset = query.value.get('preset') ?? '';
    return (
        <Split panel={<Transfer node={node} />}>
            <Loaded from={stock}>
                {(found) =>
                    image || preset ? (
                        <LaunchForm
                            key={image + preset}
                            kind={kind}
                            stock={found}
                            image={image}
                            preset={preset}
                        />
                    ) : (
                        <Gallery kind={kind} stock={found} />
                    )
                }
            </Loaded>
        </Split>
    );
}

export default function CreateVm() {
    return <CreateGuest kind="vm" />;
}
