// The side panels that let a node download a file from a URL or a registry.
import { useEffect, useState } from 'preact/hooks';
import { call, describeError } from '../../app/api';
import { useLoad } from '../../app/use-api';
import { algorithmOf, splitCompression } from '../../core/guest/gallery';
import type { Values } from '../../core/schema';
import { FormPanel } from '../../forms/form';
import { closePanel } from '../../forms/panel';
import { formatBytes } from '../../words/format';
import { t } from '../../texts/gallery';
import { t as sections } from '../../texts/sections';
import { findRefused, refusalNote } from './download-allow';
import type { UploadTarget } from './storage-upload';

const TYPING_PAUSE_MS = 700;

/** Reports the text once the user has stopped typing. The node must not visit every prefix of it. */
function Settled({ text, onSettled }: { text: string; onSettled: (text: string) => void }) {
    useEffect(() => {
        const timer = setTimeout(() => onSettled(text), TYPING_PAUSE_MS);
        return () => clearTimeout(timer);
    }, [text]);
    return null;
}

export function DownloadPanel({ target }: { target: UploadTarget }) {
    const { node, storage, content } = target;
    const [url, setUrl] = useState('');
    const hasPath = /^https?:\/\/[^/]+\/./.test(url);
    const { data, error, reload } = useLoad(url, async () =>
        hasPath ? call('GET /nodes/{node}/query-url-metadata', { node, url }) : undefined,
    );
    const hasFailed = error !== undefined;
    const refused = useLoad(`${url} ${hasFailed}`, async () => hasFailed && findRefused(node, url)).data;
    const facts = [data?.size && formatBytes(data.size), data?.mimetype].filter(Boolean).join(', ');
    const propose = (edits: Values): Values => {
        const name =
            (edits.url === url && data?.filename) ||
            (edits.url ?? '').replace(/[?#].*/, '').replace(/.*\//, '');
        const isDisk = content === 'iso' && /\.(qcow2|vmdk|raw)(\.\w+)?$/.test(name);
        const algorithm = algorithmOf(edits.checksum ?? '');
        return {
            ...splitCompression(name, content),
            content: isDisk ? 'import' : content,
            'checksum-algorithm': algorithm,
        };
    };
    return (
        <FormPanel
            title={sections('download')}
            verb={sections('download')}
            method="POST /nodes/{node}/storage/{storage}/download-url"
            fixed={{ node, storage }}
            first={['url', 'filename', 'content', 'checksum']}
            labels={{ url: t('url') }}
            help={{ url: '', filename: '', content: '', checksum: t('checksumHelp') }}
            initial={propose}
            preview={(values) => <Settled text={values.url ?? ''} onSettled={setUrl} />}
            notes={(values) => [
                values.url === url &&
                    hasFailed &&
                    (refused ? refusalNote(refused, reload) : { text: describeError(error) }),
                values.url === url && facts !== '' && { tone: 'info', text: t('found', { facts }) },
            ]}
            onClose={closePanel}
        />
    );
}

export function PullPanel({ target: { node, storage } }: { target: UploadTarget }) {
    const [reference, setReference] = useState('');
    const repository = /^(.+):[^/]*$/.exec(reference)?.[1] ?? '';
    const tags = useLoad(repository, async () =>
        repository ? call('GET /nodes/{node}/query-oci-repo-tags', { node, reference: repository }) : [],
    );
    return (
        <FormPanel
            title={t('pull')}
            verb={sections('download')}
            method="POST /nodes/{node}/storage/{storage}/oci-registry-pull"
            fixed={{ node, storage }}
            first={['reference']}
            labels={{ reference: t('reference') }}
            help={{ reference: t('referenceHelp') }}
            suggestions={{ reference: (tags.data ?? []).map((tag) => `${repository}:${tag}`) }}
            preview={(values) => <Settled text={values.reference ?? ''} onSettled={setReference} />}
            onClose={closePanel}
        />
    );
}
