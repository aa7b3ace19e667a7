// The backup stores of a node; with ?store=NAME, the snapshots or the sync jobs of one.
import { call, request } from '../../app/api';
import { nameOfSaved, type SavedGuest } from '../../app/deleted-guests';
import { lacks } from '../../app/rights';
import { go, query } from '../../app/router';
import { useLoad } from '../../app/use-api';
import { isOn, toText, toValues, type Values } from '../../core/schema';
import { endsWithWarnings } from '../../core/wording';
import { Answer } from '../../forms/answer';
import { runChange, useFreshApi, type Row } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel, openPanel, Panel } from '../../forms/panel';
import { Section, type RowAction } from '../../forms/section';
import type { FormSpec } from '../../forms/use-form';
import { Button } from '../../ui/button';
import { ask } from '../../ui/dialog';
import type { IconName } from '../../ui/icon';
import { Loaded } from '../../ui/parts';
import { BackupState } from '../backup/backup-state';
import { t as s3 } from '../../texts/backup-s3';
import { t } from '../../texts/backup-stores';
import { t as backups } from '../../texts/backups';
import { t as common } from '../../texts/common';
import { t as things } from '../../texts/things';
import { formatBytes, formatTime } from '../../words/format';
import { StorageKeys } from '../storage/storage-key';
import {
    absentFor,
    addressOf,
    BucketForm,
    CopyForm,
    describeLocation,
    editStore,
    Endpoints,
    folderDefaults,
    isInBucket,
    isReadOnly,
    Traffic,
} from './node-backup-s3';

const API = '/nodes/{node}/backup-stores';
const SERVER = '/nodes/{node}/backup-server';

interface StoreProps {
    node: string;
    store: string;
}

function LastRun({ row, job }: { row: Row; job: string }) {
    const status = toText(row[`${job}-status`]);
    if (!status) return <span class="muted">{t('never')}</span>;
    if (status === 'running') return <span>{t('running')}</span>;
    const tone = status === 'OK' ? 'ok' : endsWithWarnings(status) ? 'warn' : 'bad';
    return <span class={tone}>{`${formatTime(Number(row[`${job}-time`]))} · ${status}`}</span>;
}

function Space({ row }: { row: Row }) {
    if (row.error) return <span class="bad">{toText(row.error)}</span>;
    if (isInBucket(row)) return <>{formatBytes(Number(row.used))}</>;
    return <>{t('usage', { used: formatBytes(Number(row.used)), total: formatBytes(Number(row.total)) })}</>;
}

function ServerForm({ node }: { node: string }) {
    return (
        <Loaded from={useFreshApi<Row>(`GET ${SERVER}`, { node })}>
            {(server) => (
                <FormPanel
                    title={t('server')}
                    method={`PUT ${SERVER}`}
                    fixed={{ node }}
                    current={toValues(server)}
                    first={['address', 'port']}
                    onClose={closePanel}
                />
            )}
        </Loaded>
    );
}

/** The tick that gives the new storage of a store a key. The page then offers the key for saving. */
function encryption(): Partial<FormSpec> {
    const wants = (values: Values) => isOn(values.encrypt);
    return {
        extra: { encrypt: { type: 'boolean' } },
        labels: { encrypt: t('encrypt') },
        help: { encrypt: t('encryptHelp') },
        needed: (values) => (wants(values) ? ['storage'] : []),
        followUp: (values) =>
            wants(values)
                ? {
                      method: 'PUT /storage/{storage}',
                      params: { storage: values.storage ?? '', 'encryption-key': 'autogen' },
                  }
                : undefined,
        wait: true,
        onDone: (_, { storage }, values) => {
            if (wants(values)) openPanel({ action: 'key', for: storage });
        },
    };
}

function StoresPanel({ node, action }: { node: string; action: string }) {
    if (action === 'bucket') return <BucketForm node={node} />;
    if (action === 'server') return <ServerForm node={node} />;
    const storage = query.value.get('for') ?? '';
    return (
        <Panel title={`${backups('key')} · ${storage}`} onClose={closePanel}>
            <StorageKeys storage={storage} />
        </Panel>
    );
}

function storeActions(node: string): RowAction[] {
    const task = (name: string, icon: IconName, label: string, first: string[] = []): RowAction => ({
        name,
        icon,
        label,
        form: (row) => ({
            method: `POST ${API}/{store}/${name}`,
            fixed: { node, store: toText(row.store) },
            first,
        }),
    });
    const details = ({ store, port, fingerprint }: Row) => <Answer data={{ store, port, fingerprint }} />;
    const writes = (row: Row) => !isReadOnly(row);
    return [
        { name: 'connection', icon: 'lock', label: t('connection'), view: details },
        {
            name: 'connect',
            icon: 'storage',
            label: t('connect'),
            form: (row) => ({
                ...encryption(),
                method: `POST ${API}/{store}/connect`,
                fixed: { node, store: toText(row.store) },
                first: ['storage', 'encrypt'],
                done: ({ storage }) => things('storageAdded', { name: storage }),
            }),
        },
        task('verify', 'check', t('verify'), ['ignore-verified']),
        {
            name: 'prune',
            icon: 'snapshot',
            label: t('prune'),
            refusal: ({ store, bucket }) => lacks(`POST ${API}/{store}/prune`, { node, store, bucket }),
            run: async (row) => (await import('../backup/backup-prune')).pruneStore(node, toText(row.store)),
            applies: writes,
        },
        { ...task('gc', 'restart', t('collect')), applies: writes },
        {
            name: 'copy',
            icon: 'upload',
            label: s3('copy'),
            refusal: ({ store }) => lacks(`POST ${API}/{store}/s3-sync`, { node, store }),
            applies: (row) => !isInBucket(row),
            run: (row) => go(addressOf(node, { store: toText(row.store), view: 'sync', action: 'copy' })),
        },
        {
            name: 'refresh',
            icon: 'history',
            label: s3('refresh'),
            applies: isInBucket,
            form: (row) => ({
                method: `PUT ${API}/{store}/s3-refresh`,
                fixed: { node, store: toText(row.store) },
            }),
        },
        {
            name: 'traffic',
            icon: 'info',
            label: s3('traffic'),
            applies: isInBucket,
            view: (row) => <Traffic row={row} />,
        },
    ];
}

/** A store that only reads its bucket has no garbage, but it can fall behind. */
function Upkeep({ row }: { row: Row }) {
    if (!isReadOnly(row)) return <LastRun row={row} job="gc" />;
    return (
        <>
            {s3('refreshed')} <LastRun row={row} job="refresh" />
        </>
    );
}

function Stores({ node }: { node: string }) {
    const action = query.value.get('action') ?? '';
    return (
        <Section
            thing="backupStore"
            title={t('stores')}
            api={API}
            id="store"
            params={{ node }}
            columns={[
                'store',
                { title: s3('location'), cell: describeLocation },
                { title: t('space'), cell: (row) => <Space row={row} /> },
                { title: t('collection'), cell: (row) => <Upkeep row={row} />, minor: true },
                { title: t('verification'), cell: (row) => <LastRun row={row} job="verify" />, minor: true },
            ]}
            first={[
                'store',
                'path',
                'storage',
                'encrypt',
                'verify-schedule',
                'prune-schedule',
                'prune-backups',
            ]}
            empty={t('noStores')}
            add={{ ...encryption(), effective: folderDefaults(), absent: () => absentFor({}) }}
            edit={editStore}
            link={(row) => addressOf(node, { store: toText(row.store) })}
            remove={() => ({ verb: t('remove'), previewed: true, force: t('forceStore') })}
            actions={storeActions(node)}
            panel={['bucket', 'server', 'key'].includes(action) && <StoresPanel {...{ node, action }} />}
        >
            <Button
                refusal={lacks(`PUT ${SERVER}`, { node })}
                onClick={() => openPanel({ action: 'server' })}
            >
                {t('server')}
            </Button>
            <Button
                refusal={lacks('GET /nodes/{node}/s3-endpoints', { node })}
                onClick={() => go(addressOf(node, { view: 'endpoints' }))}
            >
                {s3('endpoints')}
            </Button>
            <Button refusal={lacks(`POST ${API}`, { node })} onClick={() => openPanel({ action: 'bucket' })}>
                {s3('addStore')}
            </Button>
        </Section>
    );
}

/** Deletes the snapshot or the group with this path. */
async function deleteSnapshots(where: StoreProps, what: 'snapshot' | 'group', path: string): Promise<void> {
    const method = `DELETE ${API}/{store}/snapshots`;
    const params = { ...where, [what]: path };
    const title = `${common('delete')} · ${path}`;
    const preview = (await import('../../ui/preview')).previewedRequest(method, params, path);
    const answer = await ask({ title, verb: common('delete'), ...preview });
    if (answer) await runChange(title, request(method, { ...params, ...Object.fromEntries(answer) }));
}

function deletions(where: StoreProps, bucket: unknown): RowAction[] {
    const refusal = lacks(`DELETE ${API}/{store}/snapshots`, { ...where, bucket });
    return [
        {
            name: 'delete',
            icon: 'trash',
            label: common('delete'),
            refusal,
            run: (row) => deleteSnapshots(where, 'snapshot', toText(row.snapshot)),
        },
        {
            name: 'delete-group',
            icon: 'trash',
            label: t('deleteGroup'),
            refusal,
            run: (row) => deleteSnapshots(where, 'group', toText(row.snapshot).replace(/\/[^/]*$/, '')),
        },
    ];
}

/** A backup that a storage of this cluster lists has the name of its guest. Any other has only a type and an id. */
function guestOf(row: Row, saved: SavedGuest[]): string {
    const [type, id] = toText(row.group).split('/').slice(-2);
    const known = saved.find(({ volid }) =>
        volid?.endsWith(`:backup/${toText(row.snapshot).split('/').slice(-3).join('/')}`),
    );
    const name = known ? nameOfSaved(known) : `${type === 'host' ? type : type.toUpperCase()} ${id}`;
    return row.ns ? `${toText(row.ns)} › ${name}` : name;
}

function Snapshots({ node, store, own }: StoreProps & { own: Row }) {
    const saved = useLoad('saved', () => call('GET /cluster/backup-info/backups', {})).data ?? [];
    const time = (row: Row) => formatTime(Number(row.time));
    const state = (row: Row) => <BackupState row={{ ...row, verification: { state: row.verification } }} />;
    const lock = {
        title: s3('lockedUntil'),
        cell: (row: Row) => (row['locked-until'] ? formatTime(Number(row['locked-until'])) : ''),
    };
    const form = (row: Row) => ({
        method: `POST ${API}/{store}/change-owner`,
        fixed: { node, store, ns: toText(row.ns), group: toText(row.group) },
        first: ['owner'],
    });
    return (
        <Section
            thing="backup"
            title={t('snapshots')}
            api={`${API}/{store}/snapshots`}
            id="snapshot"
            nameOf={(row) => `${guestOf(row, saved)} · ${time(row)}`}
            params={{ node, store }}
            columns={[
                { title: backups('guest'), cell: (row) => guestOf(row, saved) },
                { title: backups('time'), cell: time },
                { title: backups('state'), cell: state },
                ...(own['lock-mode'] ? [lock] : []),
                'size',
                'owner',

                'comment',
            ]}
            empty={t('noSnapshots')}
            actions={[
                { name: 'owner', icon: 'lock', label: t('changeOwner'), form },
                ...(isReadOnly(own) ? [] : deletions({ node, store }, own.bucket)),
            ]}
        />
    );
}

function Syncs({ node, store, stores }: StoreProps & { stores?: Row[] }) {
    const method = `POST ${API}/{store}/sync/{id}/run`;
    const form = (row: Row) => ({ method, fixed: { node, store, id: toText(row.id) } });
    return (
        <Section
            thing="syncJob"
            title={t('syncs')}
            api={`${API}/{store}/sync`}
            id="id"
            params={{ node, store }}
            columns={[
                'id',
                'direction',
                'remote',
                'schedule',
                { title: t('lastRun'), cell: (row) => <LastRun row={row} job="last" /> },
            ]}
            first={['id', 'remote', 'direction', 'schedule', 'remove-vanished', 'resync-corrupt']}
            empty={t('noSyncs')}
            actions={[{ name: 'run', icon: 'play', label: t('run'), form }]}
            edit={(row) => ({ absent: () => (row.s3 ? ['resync-corrupt'] : []) })}
            panel={
                query.value.get('action') === 'copy' &&
                stores && <CopyForm node={node} store={store} stores={stores} />
            }
        >
            <Button
                refusal={lacks(`POST ${API}/{store}/s3-sync`, { node, store })}
                onClick={() => openPanel({ action: 'copy' })}
            >
                {s3('copy')}
            </Button>
        </Section>
    );
}

function OneStore({ node, store }: StoreProps) {
    const stores = useFreshApi<Row[]>(`GET ${API}`, { node }).data;
    const row = stores?.find((one) => one.store === store) ?? {};
    const showsSyncs = query.value.get('view') === 'sync';
    return (
        <>
            <nav class="subtabs" aria-label={store}>
                <a href={addressOf(node)}>{t('stores')}</a>
                <a href={addressOf(node, { store })} aria-current={showsSyncs ? undefined : 'page'}>
                    {`${store} · ${t('snapshots')}`}
                </a>
                {!isInBucket(row) && (
                    <a
                        href={addressOf(node, { store, view: 'sync' })}
                        aria-current={showsSyncs ? 'page' : undefined}
                    >
                        {t('syncs')}
                    </a>
                )}
            </nav>
            {showsSyncs ? (
                <Syncs node={node} store={store} stores={stores} />
            ) : (
                <Snapshots node={node} store={store} own={row} />
            )}
        </>
    );
}

export default function NodeBackupStores({ node }: { node: string }) {
    const store = query.value.get('store');
    if (store) return <OneStore node={node} store={store} />;
    return query.value.get('view') === 'endpoints' ? <Endpoints node={node} /> : <Stores node={node} />;
}
