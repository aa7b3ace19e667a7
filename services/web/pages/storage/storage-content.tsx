// The volumes of one type on a storage.
import { call, request } from '../../app/api';
import { store } from '../../app/resources';
import { lacks, may } from '../../app/rights';
import { query } from '../../app/router';
import { toText } from '../../core/schema';
import { isHypervisor } from '../../core/storage-types';
import type { Row } from '../../forms/data';
import { openPanel } from '../../forms/panel';
import { labelOf } from '../../forms/schema';
import { Section } from '../../forms/section';
import { Button } from '../../ui/button';
import { Empty } from '../../ui/parts';
import { previewedRemoval } from '../../ui/preview';
import { t as forms } from '../../texts/forms';
import { t as gallery } from '../../texts/gallery';
import { t as imports } from '../../texts/machine-import';
import { t } from '../../texts/sections';
import { formatBytes } from '../../words/format';
import { DownloadPanel, PullPanel } from './storage-download';
import { UploadPanel, type UploadTarget } from './storage-upload';

const CONTENT = '/nodes/{node}/storage/{storage}/content';
const UPLOADED = ['iso', 'vztmpl', 'import'];

const nameOf = (row: Row) => toText(row.volid).replace(/^[^:]*:(.*\/)?/, '');

/** The size of a container's folder is its limit, and 0 means that it has none. */
function sizeOf(row: Row): string {
    const bytes = Number(row.size || row.used || row['approximate-size'] || 0);
    return bytes > 0 || row.format !== 'subvol' ? formatBytes(bytes) : t('noLimit');
}

function Transfer({ target }: { target: UploadTarget }) {
    const action = query.value.get('action');
    if (action === 'upload') return <UploadPanel target={target} />;
    if (action === 'pull') return <PullPanel target={target} />;
    return action === 'download' ? <DownloadPanel target={target} /> : null;
}

function ImportLink({ node, host }: { node: string; host: string }) {
    if (!may('POST /nodes/{node}/qemu', { node })) return null;
    return (
        <a class="btn" href={`/create/import?${new URLSearchParams({ node, host })}`}>
            {imports('title')}
        </a>
    );
}

export function StorageContent(target: UploadTarget) {
    const { node, storage, content } = target;
    if (isHypervisor(store.peek(`storage/${node}/${storage}`)?.plugintype)) {
        return (
            <Empty title={imports('machines')} text={imports('hostText')}>
                <ImportLink node={node} host={storage} />
            </Empty>
        );
    }
    const uploads = UPLOADED.includes(content);
    const refusalOf = (way: 'upload' | 'download-url' | 'oci-registry-pull') =>
        lacks(`POST /nodes/{node}/storage/{storage}/${way}`, { node, storage });
    const owner = {
        title: t('guest'),
        cell: (row: Row) => !!row.vmid && <a href={`/guest/${row.vmid}`}>{toText(row.vmid)}</a>,
    };
    const removal = (row: Row) => ({
        title: forms('deleteQuestion', { name: nameOf(row) }),
        ...previewedRemoval(nameOf(row), (params) =>
            request(`DELETE ${CONTENT}/{volume}`, { ...params, node, storage, volume: toText(row.volid) }),
        ),
        text: row.vmid ? t('ownedVolume', { vmid: toText(row.vmid) }) : undefined,
    });
    return (
        <Section
            thing={uploads ? 'file' : 'volume'}
            title={forms.known(content)}
            api={CONTENT}
            item={`${CONTENT}/{volume}`}
            id="volid"
            params={{ node, storage }}
            read={() => call(`GET ${CONTENT}`, target)}
            columns={[
                { title: labelOf('name'), cell: nameOf },
                { title: labelOf('size'), cell: sizeOf },
                'format',
                ...(uploads ? [] : [owner]),
                'ctime',
            ]}
            empty={uploads ? t('noUploads') : undefined}
            add={content === 'images' && { first: ['vmid', 'filename', 'size', 'format'] }}
            edit={() => false}
            remove={removal}
            panel={uploads && <Transfer target={target} />}
        >
            {content === 'import' && <ImportLink node={node} host="-" />}
            {content === 'vztmpl' && (
                <Button
                    refusal={refusalOf('oci-registry-pull')}
                    onClick={() => openPanel({ action: 'pull' })}
                >
                    {gallery('pull')}
                </Button>
            )}
            {uploads && (
                <Button refusal={refusalOf('download-url')} onClick={() => openPanel({ action: 'download' })}>
                    {t('download')}
                </Button>
            )}
            {uploads && (
                <Button
                    kind="main"
                    icon="upload"
                    refusal={refusalOf('upload')}
                    onClick={() => openPanel({ action: 'upload' })}
                >
                    {t('upload')}
                </Button>
            )}
        </Section>
    );
}
