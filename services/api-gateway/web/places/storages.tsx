// The storages of the cluster.
import { query } from '../app/router';
import { splitList, toText, type Values } from '../core/schema';
import { storageType, typeOfKind } from '../core/storage-types';
import type { Row } from '../forms/data';
import type { InputProps } from '../forms/input';
import { openPanel } from '../forms/panel';
import { Radios } from '../forms/radios';
import { labelOf, wordFor } from '../forms/schema';
import { Section } from '../forms/section';
import { t as backups } from '../texts/backups';
import { t as links } from '../texts/pve-links';
import { t } from '../texts/sections';
import { PVE_PLACE } from './pve-links';
import { StorageKeys } from './storage-key';
import { scanControls, scanSuggestions } from './storage-scan';
import { StorageTabs } from './storage-tabs';

/** What leads to the data. The form shows only the inputs that the chosen type has. */
const WHERE = splitList(
    'program server portal target monhost pool username password keyring export share volume ' +
        'vgname thinpool base lio_tpg sparse blocksize fingerprint datastore encryption-key path snapshot-as-volume-chain',
);
const FIXED = splitList('path datastore export share volume vgname thinpool program portal target');
const DISKS = ['images', 'rootdir'];
const FOLDER = typeOfKind('folder');

/** Tells whether the type mounts a server's folder that can hold disks. */
function isDiskShare(type: unknown): boolean {
    const { kind, contents } = storageType(type);
    return kind === 'share' && contents.includes('images');
}

function holdsOnlyDisks(type: unknown): boolean {
    const { contents } = storageType(type);
    return contents.length > 0 && contents.every((content) => DISKS.includes(content));
}

function proposeContent(type: string): string {
    const { contents } = storageType(type);
    const among = (wanted: string[]) => wanted.filter((content) => contents.includes(content)).join(',');
    if (!contents.includes('images')) return among(['backup', 'iso', 'vztmpl']);
    return (query.value.get('for') === 'backup' && among(['backup'])) || among(DISKS);
}

function propose({ type }: Values): Values {
    const { kind, keys } = storageType(type);
    if (kind === 'hypervisor') return { content: 'import', username: 'root' };
    if (kind === 'backup_server') return { content: 'backup', 'encryption-key': 'autogen' };
    return {
        type: FOLDER,
        content: proposeContent(type || FOLDER),
        ...(isDiskShare(type) && { format: 'qcow2' }),
        ...(keys.includes('iscsiprovider') && { iscsiprovider: 'LIO', lio_tpg: 'tpg1' }),
    };
}

/** The content "none" excludes all others. */
function contentControl(input: InputProps, type: unknown) {
    const { kind, contents } = storageType(type);
    if (kind !== 'luns' || !contents.includes('none')) return undefined;
    const options = [
        { value: 'images', label: t('lunsAsDisks'), detail: t('lunsAsDisksDetail') },
        { value: 'none', label: t('noContent'), detail: t('noContentDetail') },
    ];
    return <Radios {...input} options={options} />;
}

function showType(row: Row) {
    return (
        <>
            {wordFor('type', toText(row.type))}{' '}
            {!!row.imported && (
                <a class="mark badge warn" href={PVE_PLACE} title={links('storage')}>
                    {links('waits')}
                </a>
            )}
        </>
    );
}

function showKeyOfNewStorage(_: unknown, params: Values): void {
    openPanel(params['encryption-key'] ? { action: 'key', for: params.storage } : {});
}

function StorageList() {
    return (
        <Section
            title={t('storages')}
            api="/storage"
            id="storage"
            columns={[
                'storage',
                { title: labelOf('type'), cell: showType },
                'content',
                'path',
                'nodes',
                'shared',
                'disable',
            ]}
            first={['storage', 'type', ...WHERE, 'content', 'nodes', 'shared', 'disable']}
            link={(row) => `/storage/${encodeURIComponent(toText(row.storage))}`}
            needs={['/storage', 'Datastore.Allocate']}
            empty={t('noStorages')}
            add={{
                initial: propose,
                first: ['storage', 'type', ...WHERE, 'content', 'nodes', 'shared'],
                controls: { ...scanControls, content: (input, { type }) => contentControl(input, type) },
                labels: { storage: labelOf('name'), path: wordFor('type', FOLDER), target: t('iscsiTarget') },
                suggestions: (values) => ({
                    'encryption-key': [{ value: 'autogen', label: backups('newKey') }],
                    pool: [], // not a pool of guests
                    ...(holdsOnlyDisks(values.type) && {
                        content: splitList(proposeContent(values.type)),
                    }),
                    ...scanSuggestions(values),
                }),
                effective: ({ type, storage }) => ({
                    'encryption-key': backups('noKey'),
                    path: storageType(type).kind === 'share' && storage ? `/mnt/pve/${storage}` : '',
                }),
                help: { storage: '', path: '', 'encryption-key': backups('keyHelp') },
                onDone: showKeyOfNewStorage,
            }}
            edit={(row) => ({
                hide: isDiskShare(row.type) ? [...FIXED, 'server'] : FIXED,
                controls: { content: (input) => contentControl(input, row.type) },
            })}
            actions={[
                {
                    name: 'key',
                    icon: 'lock',
                    label: backups('key'),
                    applies: (row) => !!row['encryption-key'],
                    view: (row) => <StorageKeys storage={toText(row.storage)} />,
                },
            ]}
            remove={() => ({ lost: [t('lostStorage')], kept: [t('keptContent')], force: t('forceStorage') })}
        />
    );
}

export default function Storages() {
    return (
        <>
            <StorageTabs current="/storage" />
            <StorageList />
        </>
    );
}
