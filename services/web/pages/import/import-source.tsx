// The sources of an import: their machines, and the panels that add one.
import { useState } from 'preact/hooks';
import { ApiError, call, request } from '../../app/api';
import { refresh } from '../../app/live';
import { resourcesOf } from '../../app/resources';
import { query, setQuery } from '../../app/router';
import { fileOf } from '../../core/guest/gallery';
import { findFingerprint, isMachineFile } from '../../core/machine-import';
import type { Values } from '../../core/schema';
import { isHypervisor, typeOfKind } from '../../core/storage-types';
import { storageNames } from '../../forms/choices';
import { FormPanel } from '../../forms/form';
import { closePanel } from '../../forms/panel';
import { labelOf } from '../../forms/schema';
import { t } from '../../texts/machine-import';
import { storageFor } from '../create/create';
import { UploadPanel } from '../storage/storage-upload';

export interface Machine {
    volid: string;
    title: string;
    place: string;
    size: number;
}

export function hostNames(node: string): string[] {
    return resourcesOf('storage')
        .filter((storage) => storage.node === node && isHypervisor(storage.plugintype))
        .map(({ name }) => name)
        .sort();
}

/** Lists the machines of an esxi storage. Without one, lists the OVA and OVF files of the node. */
export async function readMachines(node: string, host: string): Promise<Machine[]> {
    const read = (storage: string) =>
        call('GET /nodes/{node}/storage/{storage}/content', { node, storage, content: 'import' });
    const lists = host
        ? [read(host)]
        : storageNames(node, 'import').map((name) => read(name).catch(() => []));
    return (await Promise.all(lists))
        .flat()
        .map(({ volid = '', notes, size = 0 }) => ({
            volid,
            size,
            title: notes || fileOf(volid),
            place: host ? volid.split('/')[1] : volid.split(':')[0],
        }))
        .filter(({ volid }) => isMachineFile(volid))
        .sort((a, b) => a.title.localeCompare(b.title, undefined, { numeric: true }));
}

function HostPanel() {
    const [fingerprint, setFingerprint] = useState<string>();
    const send = async (params: Values) => {
        try {
            await request('POST /storage', params);
        } catch (error) {
            setFingerprint(
                error instanceof ApiError
                    ? findFingerprint(error.message + JSON.stringify(error.fields))
                    : undefined,
            );
            throw error;
        }
        await refresh();
    };
    const inputs = ['storage', 'server', 'username', 'password', 'fingerprint'];
    return (
        <FormPanel
            title={t('connect')}
            verb={t('connectVerb')}
            method="POST /storage"
            fixed={{ type: typeOfKind('hypervisor') }}
            initial={{ storage: typeOfKind('hypervisor'), username: 'root' }}
            only={[...inputs, 'port', 'nodes', 'bwlimit', 'skip-cert-verification']}
            first={inputs}
            labels={{ storage: labelOf('name'), server: t('host') }}
            help={{ storage: '', server: t('hostHelp'), username: '' }}
            notes={(values, set) => [
                !!fingerprint &&
                    values.fingerprint !== fingerprint && {
                        text: t('untrusted', { fingerprint }),
                        cure: { label: t('trust'), run: () => set('fingerprint', fingerprint) },
                    },
            ]}
            send={send}
            result={() => null} // the list of machines reports the end; a notice would cover the button
            onDone={(_, params) => setQuery({ host: params.storage, action: undefined })}
            onClose={closePanel}
        />
    );
}

export function SourcePanel({ node }: { node: string }) {
    const action = query.value.get('action');
    const storage = storageFor(node, 'import');
    if (action === 'connect') return <HostPanel />;
    return action === 'upload' && storage ? (
        <UploadPanel target={{ node, storage, content: 'import' }} />
    ) : null;
}
