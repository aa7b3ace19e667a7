// The storages of the cluster.
import { query } from '../app/router';
import { toText, type Values } from '../core/schema';
import { openPanel } from '../forms/panel';
import { labelOf, wordFor } from '../forms/schema';
import { Section } from '../forms/section';
import { t as backups } from '../words/backups';
import { t } from '../words/sections';
import { StorageKeys } from './storage-key';

const SERVER = ['server', 'datastore', 'username', 'password', 'fingerprint', 'encryption-key'];

function showKeyOfNewStorage(_: unknown, params: Values): void {
    openPanel(params['encryption-key'] ? { action: 'key', for: params.storage } : {});
}

export default function Storages() {
    return (
        <Section
            title={t('storages')}
            api="/storage"
            id="storage"
            columns={['storage', 'type', 'content', 'path', 'nodes', 'shared', 'disable']}
            first={['storage', 'type', 'path', ...SERVER, 'content', 'nodes', 'shared', 'disable']}
            link={(row) => `/storage/${encodeURIComponent(toText(row.storage))}`}
            needs={['/storage', 'Datastore.Allocate']}
            empty={t('noStorages')}
            add={{
                initial: ({ type }): Values =>
                    type === 'pbs'
                        ? { content: 'backup', 'encryption-key': 'autogen' }
                        : {
                              type: 'dir',
                              content: query.value.get('for') === 'backup' ? 'backup' : 'images,rootdir',
                          },
                first: ['storage', 'type', 'path', ...SERVER, 'content', 'nodes', 'shared'],
                labels: { storage: labelOf('name'), path: wordFor('type', 'dir') },
                suggestions: { 'encryption-key': [{ value: 'autogen', label: backups('newKey') }] },
                effective: { 'encryption-key': backups('noKey') },
                help: { storage: '', path: '', 'encryption-key': backups('keyHelp') },
                onDone: showKeyOfNewStorage,
            }}
            edit={() => ({ hide: ['path', 'datastore'] })}
            actions={[
                {
                    name: 'key',
                    icon: 'lock',
                    label: backups('key'),
                    applies: (row) => !!row['encryption-key'],
                    view: (row) => <StorageKeys storage={toText(row.storage)} />,
                },
            ]}
            remove={() => ({ lost: [t('lostStorage')], kept: [t('keptContent')] })}
        />
    );
}
