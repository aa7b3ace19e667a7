// The S3 endpoints of a node, and the forms for its backup stores in buckets.
import { describeError, request } from '../../app/api';
import { go, path } from '../../app/router';
import { useLookups } from '../../app/use-api';
import { isOn, toText, type Values } from '../../core/schema';
import { useFreshApi, type Row } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel } from '../../forms/panel';
import { Radios } from '../../forms/radios';
import { Section, type RowAction } from '../../forms/section';
import type { FormSpec } from '../../forms/use-form';
import { Facts, Loaded } from '../../ui/parts';
import { bucketTexts, copyTexts, endpointTexts, t } from '../../texts/backup-s3';
import { t as storeWords } from '../../texts/backup-stores';
import { t as common } from '../../texts/common';
import { formatBytes } from '../../words/format';

const STORES = '/nodes/{node}/backup-stores';
const ENDPOINTS = '/nodes/{node}/s3-endpoints';
const OF_LOCKS = ['lock-days', 'lock-generation'];
const OF_READERS = ['point-in-time', 'refresh-schedule'];
const OF_WRITERS = ['gc-delay', 'gc-schedule', 'prune-schedule', 'prune-backups'];
const OF_BUCKETS = ['backend', 'store-prefix', 'read-only', 'lock-mode', 'overwrite-in-use'];

/** These views stand both on the page of a node and under Backup. A link stays where it is shown. */
export function addressOf(node: string, params: Record<string, string> = {}): string {
    if (path.peek().startsWith('/node/')) return `/node/${node}/backup-stores?${new URLSearchParams(params)}`;
    if (params.view === 'endpoints') return `/backup-stores/s3?node=${node}`;
    return `/backup-stores?${new URLSearchParams({ node, ...params })}`;
}

export const isInBucket = (row: Row) => Boolean(row.backend);
export const isReadOnly = (row: Row) => isOn(row['read-only']);

/** Returns the parameters that a store of this kind does not have. */
export function absentFor(row: Row): string[] {
    if (!isInBucket(row)) return [...OF_BUCKETS, ...OF_LOCKS, ...OF_READERS];
    if (isReadOnly(row)) return ['verify-new', 'lock-mode', 'overwrite-in-use', ...OF_LOCKS, ...OF_WRITERS];
    return ['verify-new', ...OF_READERS, ...(row['lock-mode'] ? [] : OF_LOCKS)];
}

export function describeLocation(row: Row): string {
    if (!isInBucket(row)) return toText(row.path);
    const bucket = /(?:^|,)bucket=([^,]*)/.exec(toText(row.backend))?.[1] ?? '';
    const time = toText(row['point-in-time']);
    return [
        `s3://${bucket}/${toText(row['store-prefix'] ?? row.store)}`,
        isReadOnly(row) && (time ? t('asOf', { time }) : t('readOnly')),
        Boolean(row['lock-mode']) && t('lockedFor', { count: Number(row['lock-days']) }),
    ]
        .filter(Boolean)
        .join(' · ');
}

export function Traffic({ row }: { row: Row }) {
    return (
        <Facts
            facts={[
                [t('objects'), toText(row['s3-objects'])],
                [t('requests'), toText(row['s3-requests'])],
                [t('extensions'), toText(row['s3-extended'])],
                [t('sent'), formatBytes(Number(row['s3-uploaded'] ?? 0))],
                [t('received'), formatBytes(Number(row['s3-downloaded'] ?? 0))],
            ]}
        />
    );
}

const complianceNote = (mode: unknown) => mode === 'compliance' && { text: t('complianceNote') };

export const folderDefaults = (): Values => ({ 'verify-schedule': storeWords('weekly') });
const bucketDefaults = (row: Row): Values =>
    isReadOnly(row) ? {} : { 'verify-schedule': storeWords('monthly') };

export function editStore(row: Row): Partial<FormSpec> {
    const first = [
        'point-in-time',
        'refresh-schedule',
        'lock-days',
        'verify-schedule',
        'prune-schedule',
        'prune-backups',
    ];
    return {
        first,
        effective: isInBucket(row) ? bucketDefaults(row) : folderDefaults(),
        absent: () => absentFor(row),
        notes: () => [complianceNote(row['lock-mode'])],
    };
}

function useBuckets(node: string) {
    const lookUp = useLookups(async (id) =>
        (await request<Row[]>(`GET ${ENDPOINTS}/{id}/list-buckets`, { node, id })).map((row) =>
            toText(row.name),
        ),
    );
    return (id?: string) => (id ? lookUp(id) : undefined);
}

export function BucketForm({ node }: { node: string }) {
    const endpoints = useFreshApi<Row[]>(`GET ${ENDPOINTS}`, { node });
    const lookUp = useBuckets(node);
    const bucketsOf = (values: Values) => lookUp(values['backend.client']);
    const purposes = [
        { value: '0', label: t('write'), detail: t('writeDetail') },
        { value: '1', label: t('read'), detail: t('readDetail') },
    ];
    const cure = { label: t('addEndpoint'), run: () => go(addressOf(node, { view: 'endpoints', add: '1' })) };
    const absent = (values: Values) => [
        'backend.type',
        ...absentFor({ ...values, backend: 's3' }),
        ...(isReadOnly(values) ? [] : ['storage', 'server', 'namespace']),
    ];
    return (
        <Loaded from={endpoints}>
            {(rows) => (
                <FormPanel
                    title={t('newStore')}
                    verb={common('add')}
                    method={`POST ${STORES}`}
                    fixed={{ node }}
                    spread={['backend']}
                    initial={(values) => ({
                        'read-only': '0',
                        'backend.client': toText(rows.at(0)?.id),
                        'lock-days': '30',
                        path: values.store ? `/srv/backup-indexes/${values.store}` : '',
                        storage: values.store ?? '',
                    })}
                    first={[
                        'read-only',
                        'store',
                        'backend.client',
                        'backend.bucket',
                        'store-prefix',
                        'path',
                        'lock-mode',
                        'lock-days',
                        'point-in-time',
                        'storage',
                    ]}
                    absent={absent}
                    needed={() => ['backend.client', 'backend.bucket']}
                    choices={{ 'backend.client': rows.map((row) => toText(row.id)) }}
                    suggestions={(values) => ({ 'backend.bucket': bucketsOf(values)?.data ?? [] })}
                    effective={(values) => ({
                        ...bucketDefaults(values),
                        'store-prefix': values.store ?? '',
                    })}
                    controls={{ 'read-only': (input) => <Radios {...input} options={purposes} /> }}
                    notes={(values) => [
                        rows.length === 0 && { text: t('needsEndpoint'), blocks: true, cure },
                        Boolean(bucketsOf(values)?.error) && {
                            text: t('noBucketList', { reason: describeError(bucketsOf(values)?.error) }),
                        },
                        complianceNote(values['lock-mode']),
                    ]}
                    {...bucketTexts()}
                    wait
                    onClose={closePanel}
                />
            )}
        </Loaded>
    );
}

export function CopyForm({ node, store, stores }: { node: string; store: string; stores: Row[] }) {
    const targets = stores
        .filter((row) => isInBucket(row) && !isReadOnly(row))
        .map((row) => toText(row.store));
    const cure = { label: t('addStore'), run: () => go(addressOf(node, { action: 'bucket' })) };
    return (
        <FormPanel
            title={t('copy')}
            verb={common('add')}
            method={`POST ${STORES}/{store}/s3-sync`}
            fixed={{ node, store }}
            initial={(values) => ({
                remote: targets.at(0) ?? '',
                id: values.remote ?? targets.at(0) ?? '',
                schedule: 'daily',
            })}
            first={['remote', 'id', 'schedule', 'setup', 'remove-vanished', 'rate']}
            absent={() => ['resync-corrupt']}
            choices={{ remote: targets }}
            notes={() => [targets.length === 0 && { text: t('needsStore'), blocks: true, cure }]}
            {...copyTexts()}
            onClose={closePanel}
        />
    );
}

function Abilities({ answer }: { answer: Row }) {
    const word = (name: string) => common(isOn(answer[name]) ? 'yes' : 'no');
    return (
        <Facts
            facts={[
                [t('storesObjects'), common('yes')],
                [t('versioning'), word('versioning')],
                [t('objectLock'), word('object-lock')],
                [t('conditionalWrites'), word('conditional-writes')],
            ]}
        />
    );
}

export function Endpoints({ node }: { node: string }) {
    const lookUp = useBuckets(node);
    const check: RowAction = {
        name: 'check',
        icon: 'check',
        label: t('check'),
        form: (row) => ({
            method: `PUT ${ENDPOINTS}/{id}/check`,
            fixed: { node, id: toText(row.id) },
            first: ['bucket'],
            suggestions: () => ({ bucket: lookUp(toText(row.id))?.data ?? [] }),
            result: (answer) => <Abilities answer={answer as Row} />,
        }),
    };
    return (
        <Section
            thing="s3Endpoint"
            title={t('endpoints')}
            back={{ href: addressOf(node), label: t('stores') }}
            api={ENDPOINTS}
            id="id"
            params={{ node }}
            columns={['id', 'endpoint', 'region', 'access-key', 'comment']}
            first={[
                'id',
                'endpoint',
                'port',
                'region',
                'access-key',
                'secret-key',
                'path-style',
                'fingerprint',
            ]}
            empty={t('noEndpoints')}
            add={endpointTexts()}
            edit={() => endpointTexts()}
            actions={[check]}
        />
    );
}
