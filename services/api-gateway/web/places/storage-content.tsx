// The volumes of one type on a storage.
import { call } from '../app/api';
import { lacks } from '../app/rights';
import { query } from '../app/router';
import { toText } from '../core/schema';
import { formatValue } from '../forms/answer';
import type { Row } from '../forms/data';
import { FormPanel } from '../forms/form';
import { closePanel, openPanel } from '../forms/panel';
import { hasForm, labelOf } from '../forms/schema';
import { Section } from '../forms/section';
import { Button } from '../ui/button';
import { t as forms } from '../words/forms';
import { t } from '../words/sections';
import { UploadPanel, type UploadTarget } from './storage-upload';

const CONTENT = '/nodes/{node}/storage/{storage}/content';
const DOWNLOAD = 'POST /nodes/{node}/storage/{storage}/download-url';
const UPLOADED = ['iso', 'vztmpl', 'import'];

const nameOf = (row: Row) => toText(row.volid).replace(/^[^:]*:(.*\/)?/, '');

function Transfer({ target }: { target: UploadTarget }) {
    const action = query.value.get('action');
    if (action === 'upload') return <UploadPanel target={target} />;
    if (action !== 'download' || !hasForm(DOWNLOAD)) return null;
    return (
        <FormPanel
            title={t('download')}
            verb={t('download')}
            method={DOWNLOAD}
            fixed={{ ...target }}
            first={['url', 'filename', 'checksum', 'checksum-algorithm']}
            initial={({ url = '' }) => ({ filename: url.replace(/[?#].*/, '').replace(/.*\//, '') })}
            onClose={closePanel}
        />
    );
}

export function StorageContent(target: UploadTarget) {
    const { node, storage, content } = target;
    const uploads = UPLOADED.includes(content);
    const refusal = lacks(`/storage/${storage}`, 'Datastore.AllocateTemplate');
    const owner = {
        title: t('guest'),
        cell: (row: Row) => !!row.vmid && <a href={`/guest/${row.vmid}`}>{toText(row.vmid)}</a>,
    };
    const removal = (row: Row) => ({
        title: forms('deleteQuestion', { name: nameOf(row) }),
        lost: [`${toText(row.volid)}, ${formatValue('size', row.size)}`],
        text: row.vmid ? t('ownedVolume', { vmid: toText(row.vmid) }) : undefined,
    });
    return (
        <Section
            title={forms.known(content)}
            api={CONTENT}
            item={`${CONTENT}/{volume}`}
            id="volid"
            params={{ node, storage }}
            read={() => call(`GET ${CONTENT}`, target)}
            columns={[
                { title: labelOf('name'), cell: nameOf },
                'size',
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
            {uploads && hasForm(DOWNLOAD) && (
                <Button refusal={refusal} onClick={() => openPanel({ action: 'download' })}>
                    {t('download')}
                </Button>
            )}
            {uploads && (
                <Button
                    kind="main"
                    icon="upload"
                    refusal={refusal}
                    onClick={() => openPanel({ action: 'upload' })}
                >
                    {t('upload')}
                </Button>
            )}
        </Section>
    );
}
