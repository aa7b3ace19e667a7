// Browses the files in a backup, and downloads files and folders.
import { useState } from 'preact/hooks';
import { request } from '../../app/api';
import { currentSite } from '../../app/site';
import { useLoad } from '../../app/use-api';
import { wrapperAmong } from '../../core/backup';
import { encodeRequest } from '../../core/request';
import { isOn } from '../../core/schema';
import { formatValue } from '../../forms/answer';
import { Button } from '../../ui/button';
import { Icon } from '../../ui/icon';
import { notify, notifyError } from '../../ui/notices';
import { Loaded, Table, type Column } from '../../ui/parts';
import { saveFile } from '../../ui/save';
import { t } from '../../texts/backup-files';
import '../activity/timeline.css';
import { t as common } from '../../texts/common';

const FILES = '/nodes/{node}/storage/{storage}/file-restore';
const LIST_TIMEOUT_MS = 610_000;
const ROWS_MAX = 300;
const CHECKED_BYTES = 64 * 2 ** 20;
const FILTER_FROM = 15;

type Backup = { node: string; storage: string; volume: string };
type Folder = { text: string; filepath: string };
type Entry = Folder & { type: string; leaf: unknown; size?: number; mtime?: number };

/** Returns the whole answer, or undefined if it is too large for that. Throws the cause of a failure. */
async function readDownload(url: string): Promise<Blob | undefined> {
    const response = await fetch(url).catch(() => Promise.reject(new Error(t('brokeOff'))));
    if (!response.ok)
        throw new Error((await response.json().catch(() => ({}))).message ?? `HTTP ${response.status}`);
    const reader = response.body!.getReader();
    const parts: BlobPart[] = [];
    for (let bytes = 0; bytes <= CHECKED_BYTES;) {
        const { value } = await reader.read().catch(() => Promise.reject(new Error(t('brokeOff'))));
        if (!value) return new Blob(parts);
        parts.push(value);
        bytes += value.length;
    }
    await reader.cancel();
    return undefined;
}

/** The browser tells the page nothing about its own downloads, so it streams only the large ones to the disk. */
async function download(url: string, name: string, label: string): Promise<void> {
    const dismiss = notify(common('taskStarted', { label }));
    try {
        const data = await readDownload(url);
        if (data) return saveFile(data, name);
        Object.assign(document.createElement('a'), { href: url, download: '' }).click();
        notify(t('browserContinues', { name }));
    } catch (error) {
        notifyError(error, label);
    } finally {
        dismiss();
    }
}

function Downloads({ backup, entry }: { backup: Backup; entry: Entry }) {
    const { filepath, text: name } = entry;
    const link = (text: string, label: string, tar: number, ending = `.${text}`) => {
        const { url } = encodeRequest(`GET ${FILES}/download`, { ...backup, filepath, tar }, currentSite);
        const onClick = (event: Event) => {
            event.preventDefault();
            void download(url, name + ending, label);
        };
        return (
            <a class="btn" download="" aria-label={label} href={url} onClick={onClick}>
                {text}
            </a>
        );
    };
    if (entry.type === 'f' || entry.type === 'h')
        return link(t('download'), t('downloadFile', { name }), 0, '');
    if (isOn(entry.leaf)) return null;
    return (
        <>
            {link('zip', t('downloadAs', { name, format: 'zip' }), 0)}{' '}
            {link('tar.zst', t('downloadAs', { name, format: 'tar.zst' }), 1)}
        </>
    );
}

function Entries({
    backup,
    entries,
    open,
}: {
    backup: Backup;
    entries: Entry[];
    open: (to: Folder) => void;
}) {
    const [filter, setFilter] = useState('');
    const matching = entries
        .filter((entry) => entry.text.toLowerCase().includes(filter.toLowerCase()))
        .sort((a, b) => Number(isOn(a.leaf)) - Number(isOn(b.leaf)));
    const nameOf = (entry: Entry) =>
        isOn(entry.leaf) ? (
            <span class="name">
                <Icon name="template" tone="off" />
                {entry.text}
            </span>
        ) : (
            <button type="button" class="link name" onClick={() => open(entry)}>
                <Icon name="folder" />
                {entry.text}
            </button>
        );
    const columns: Column<Entry>[] = [
        { title: t('name'), cell: nameOf },
        {
            title: t('size'),
            cell: ({ size, leaf }) => isOn(leaf) && size !== undefined && formatValue('size', size),
        },
        {
            title: t('changed'),
            cell: ({ mtime }) => mtime !== undefined && formatValue('ctime', mtime),
            minor: true,
        },
        { title: t('download'), cell: (entry) => <Downloads {...{ backup, entry }} /> },
    ];
    return (
        <>
            {entries.length > FILTER_FROM && (
                <input
                    class="filter"
                    type="search"
                    aria-label={t('filter')}
                    placeholder={t('filter')}
                    onInput={(event) => setFilter(event.currentTarget.value)}
                />
            )}
            <Table
                label={t('files')}
                {...{ columns }}
                rows={matching.slice(0, ROWS_MAX)}
                empty={filter ? undefined : t('empty')}
            />
            {matching.length > ROWS_MAX && (
                <p class="muted">{t('more', { count: ROWS_MAX, total: matching.length })}</p>
            )}
        </>
    );
}

function list(backup: Backup, filepath: string): Promise<Entry[]> {
    const signal = AbortSignal.timeout(LIST_TIMEOUT_MS);
    return request<Entry[]>(`GET ${FILES}/list`, { ...backup, filepath }, { signal });
}

/** Lists the root of the guest's files. With several disks or partitions, the user chooses among them. */
async function listRoot(backup: Backup): Promise<Entry[]> {
    const above: string[] = [];
    let entries = await list(backup, '/');
    for (let next = wrapperAmong(above, entries); next; next = wrapperAmong(above, entries)) {
        // A disk without a known file system can still be downloaded.
        const inner = await list(backup, next.filepath).catch(() => []);
        if (inner.length === 0) break;
        above.push(next.text);
        entries = inner;
    }
    return entries;
}

export function BackupFiles(backup: Backup) {
    const [trail, setTrail] = useState<Folder[]>([]);
    const filepath = trail.at(-1)?.filepath ?? '';
    const listing = useLoad(`${backup.volume} ${filepath}`, () =>
        filepath ? list(backup, filepath) : listRoot(backup),
    );
    return (
        <div class="stack files">
            <nav class="row files-path" aria-label={t('path')}>
                <Button kind="bare" icon="folder" onClick={() => setTrail([])}>
                    /
                </Button>
                {trail.map((folder, depth) => (
                    <>
                        <Icon name="right" tone="off" />
                        <Button kind="bare" onClick={() => setTrail(trail.slice(0, depth + 1))}>
                            {folder.text}
                        </Button>
                    </>
                ))}
            </nav>
            {listing.data === undefined && listing.error === undefined && <p class="muted">{t('waiting')}</p>}
            <Loaded from={listing}>
                {(entries) => (
                    <Entries
                        key={filepath}
                        {...{ backup, entries }}
                        open={(to) => setTrail([...trail, to])}
                    />
                )}
            </Loaded>
        </div>
    );
}
