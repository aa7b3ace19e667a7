// The forms that add and edit a storage.
import { query } from '../../app/router';
import type { Option } from '../../core/choice';
import { splitList, type Values } from '../../core/schema';
import { storageType, typeOfKind, typesIn } from '../../core/storage-types';
import { CONTENT_TYPES } from '../../forms/choices';
import type { Row } from '../../forms/data';
import type { InputProps } from '../../forms/input';
import { openPanel } from '../../forms/panel';
import { Radios } from '../../forms/radios';
import { labelOf, wordFor } from '../../forms/schema';
import type { FormSpec } from '../../forms/use-form';
import { t as backups } from '../../texts/backups';
import { t as forms } from '../../texts/forms';
import { t } from '../../texts/sections';
import { t as things } from '../../texts/things';
import { scanControls, scanSuggestions } from './storage-scan';

/** What leads to the data. The form shows only the inputs that the chosen type has. */
const WHERE = splitList(
    'program server portal target monhost pool username password keyring export share volume ' +
        'vgname thinpool base lio_tpg sparse blocksize fingerprint datastore encryption-key path snapshot-as-volume-chain',
);
const FIXED = splitList('path datastore export share volume vgname thinpool program portal target');
const OBSOLETE = ['mkdir'];
const DISKS = ['images', 'rootdir'];
const FOLDER = typeOfKind('folder');

/** Tells whether the type mounts a server's folder that can hold disks. */
function isDiskShare(type: unknown): boolean {
    const { kind, contents } = storageType(type);
    return kind === 'share' && contents.includes('images');
}

function contentsOf(type: unknown): string[] {
    return CONTENT_TYPES.filter((content) => storageType(type).contents.includes(content));
}

/** The mount point of a share and its kind of snapshots are rarely changed. */
function whereOf(type: unknown): string[] {
    const rare = storageType(type).kind === 'share' ? ['path', 'snapshot-as-volume-chain'] : [];
    return WHERE.filter((name) => !rare.includes(name));
}

function proposeContent(type: string): string {
    const { contents } = storageType(type);
    const among = (wanted: string[]) => wanted.filter((content) => contents.includes(content)).join(',');
    if (!contents.includes('images')) return among(['backup', 'iso', 'vztmpl']);
    return (query.value.get('for') === 'backup' && among(['backup'])) || among(DISKS);
}

function propose(type: string): Values {
    const { kind, keys } = storageType(type);
    if (kind === 'hypervisor') return { content: 'import', username: 'root' };
    if (kind === 'backup_server') return { content: 'backup', 'encryption-key': 'autogen' };
    return {
        content: proposeContent(type),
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

function showNewKey(_: unknown, params: Values): void {
    openPanel(params['encryption-key'] ? { action: 'key', for: params.storage } : {});
}

export function newStorageForm({ value: type, label }: Option): Partial<FormSpec> {
    const isLocal = typesIn('local').includes(type);
    const canBeShared = ['folder', 'group'].includes(storageType(type).kind);
    return {
        title: forms('newOfType', { title: things('storageNew'), type: label }),
        fixed: { type },
        initial: { ...propose(type), type },
        first: [
            'storage',
            ...whereOf(type),
            'content',
            ...(isLocal ? ['nodes'] : []),
            ...(canBeShared ? ['shared'] : []),
        ],
        hide: OBSOLETE,
        controls: { ...scanControls, content: (input) => contentControl(input, type) },
        labels: { storage: labelOf('name'), path: wordFor('type', FOLDER), target: t('iscsiTarget') },
        suggestions: (values) => ({
            'encryption-key': [{ value: 'autogen', label: backups('newKey') }],
            pool: [], // not a pool of guests
            content: contentsOf(type),
            ...scanSuggestions(values),
        }),
        effective: ({ storage }) => ({
            'encryption-key': backups('noKey'),
            path: storageType(type).kind === 'share' && storage ? `/mnt/pve/${storage}` : '',
        }),
        help: { storage: '', path: '', 'encryption-key': backups('keyHelp') },
        onDone: showNewKey,
    };
}

export function editStorageForm({ type }: Row): Partial<FormSpec> {
    return {
        first: [...whereOf(type), 'content', 'nodes', 'shared', 'disable'],
        hide: [...FIXED, ...(isDiskShare(type) ? ['server'] : [])],
        suggestions: {
            'encryption-key': [{ value: 'autogen', label: backups('newKey') }],
            pool: [],
            content: contentsOf(type),
        },
        controls: { content: (input) => contentControl(input, type) },
        effective: { 'encryption-key': backups('noKey') },
        // An undo cannot send the old key, and must not end encryption without a question.
        irreversible: ['encryption-key'],
        question: (params) =>
            splitList(params.delete ?? '').includes('encryption-key')
                ? {
                      title: backups('stopEncryptionQuestion', { storage: params.storage }),
                      text: backups('stopEncryptionText'),
                      verb: backups('stopEncryption'),
                  }
                : undefined,
        onDone: showNewKey,
    };
}
