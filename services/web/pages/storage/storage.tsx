// One storage: its usage on each node, its content and its permissions.
import { figuresOf } from '../../app/resources';
import { may } from '../../app/rights';
import { query, setQuery } from '../../app/router';
import { useCall } from '../../app/use-api';
import { History } from '../../charts/history';
import type { Resource } from '../../core/resource';
import { splitList } from '../../core/schema';
import { share } from '../../core/units';
import { CONTENT_TYPES } from '../../forms/choices';
import { useFreshApi, type Row } from '../../forms/data';
import { labelOf, wordFor } from '../../forms/schema';
import { FullMark, StateIcon } from '../../ui/icon';
import { Note } from '../../ui/note';
import { Card, Empty, Facts, Head, Meter, Table, Tabs, type Column } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { formatBytes } from '../../words/format';
import { t as forms } from '../../texts/forms';
import { t as places } from '../../texts/places';
import { t } from '../../texts/sections';
import { Permissions } from '../access/access-permissions';
import { StorageBackups } from '../backup/backup-list';
import ChangesTab from '../activity/changes-list';
import type { PlaceProps } from '../places';
import { ImportedNote } from '../import/pve-links';
import { StorageContent } from './storage-content';

/** The sum of the guests' disks. On a thin storage, it may exceed the size. */
function Promised({ storage: { node, name, maxdisk } }: { storage: Resource }) {
    const { data } = useFreshApi<Row[]>('GET /nodes/{node}/storage/{storage}/content', {
        node,
        storage: name,
    });
    if (!data) return null;
    const disks = data.filter(({ content }) => content === 'images' || content === 'rootdir');
    const bytes = disks.reduce((sum, { size }) => sum + Number(size ?? 0), 0);
    const text = t('promised', { node, size: formatBytes(bytes), total: formatBytes(maxdisk) });
    return <p class={bytes > maxdisk ? 'warn' : 'muted'}>{text}</p>;
}

function Summary({ storage, copies }: { storage: Resource; copies: Resource[] }) {
    const usage = (copy: Resource) => (
        <Meter
            share={share(copy.disk, copy.maxdisk)}
        >{`${formatBytes(copy.disk)} / ${formatBytes(copy.maxdisk)}`}</Meter>
    );
    const columns: Column<Resource>[] = [
        { title: common('node'), cell: (copy) => <a href={`/node/${copy.node}`}>{copy.node}</a> },
        {
            title: common('status'),
            cell: (copy) => (copy.full ? <FullMark resource={copy} /> : common.known(copy.status)),
            minor: true,
        },
        { title: t('usage'), cell: usage },
    ];
    const edit = may('PUT /storage/{storage}', { storage: storage.name }) && (
        <a href={`/storage?edit=${encodeURIComponent(storage.name)}`}>{common('edit')}</a>
    );
    const content = splitList(storage.content ?? '').map(forms.known);
    const where = { node: storage.node, storage: storage.name };
    const { data: status } = useCall('GET /nodes/{node}/storage/{storage}/status', where, 10000);
    const seesAllDisks =
        /images|rootdir/.test(storage.content ?? '') &&
        may('GET /storage/{storage}', { storage: storage.name });
    const can = (flag: unknown) => (status?.active ? common(flag ? 'yes' : 'no') : '');
    return (
        <div class="page">
            {[status?.reason, ...(status?.warnings ?? [])].map(
                (text) => text && <Note key={text} text={text} />,
            )}
            <div class="cards">
                <Card title={t('usage')}>
                    <Table label={t('usage')} columns={columns} rows={copies} />
                    {seesAllDisks && <Promised storage={storage} />}
                </Card>
                <Card title={t('configuration')} action={edit}>
                    <Facts
                        facts={[
                            [common('type'), wordFor('type', storage.plugintype ?? '')],
                            [labelOf('content'), content.join(', ')],
                            [labelOf('shared'), common(storage.shared ? 'yes' : 'no')],
                            [labelOf('snapshots'), can(status?.snapshots)],
                            [labelOf('clones'), can(status?.clones)],
                        ]}
                    />
                </Card>
            </div>
            <History kind="storage" of={where} />
        </div>
    );
}

function ImportState({ name }: { name: string }) {
    const { data } = useFreshApi<Row[]>('GET /storage');
    return data?.some((row) => row.storage === name && row.imported) ? <ImportedNote kind="storage" /> : null;
}

function NodeChooser({ storage, copies }: { storage: Resource; copies: Resource[] }) {
    if (copies.length < 2) return null;
    return (
        <label class="check">
            {common('node')}
            <select value={storage.node} onChange={(event) => setQuery({ node: event.currentTarget.value })}>
                {copies.map((copy) => (
                    <option key={copy.node}>{copy.node}</option>
                ))}
            </select>
        </label>
    );
}

export default function StoragePlace({ params: { storage: name, tab = 'summary' } }: PlaceProps) {
    const copies = figuresOf('storage')
        .filter((copy) => copy.name === name)
        .sort((a, b) => a.node.localeCompare(b.node));
    const storage =
        copies.find((copy) => copy.node === query.value.get('node')) ??
        copies.find((copy) => copy.status === 'available') ??
        copies.at(0);
    if (!storage) {
        return (
            <>
                <Head title={name} />
                <Empty title={t('noStorage')} text={t('noStorageWhy')}>
                    <a href="/storage">{t('storages')}</a>
                </Empty>
            </>
        );
    }
    const contents = CONTENT_TYPES.filter((type) => splitList(storage.content ?? '').includes(type));
    const names = [['summary', common('summary')], ...contents.map((type) => [type, forms.known(type)])];
    const tabs = [...names, ['permissions', t('permissions')], ['changes', places('changes')]].map(
        ([id, label]) => ({
            href: `/storage/${encodeURIComponent(name)}/${id}?node=${storage.node}`,
            label,
            current: id === tab,
        }),
    );
    return (
        <>
            <Head
                title={name}
                icon={<StateIcon resource={storage} />}
                detail={`${common('storage')} · ${storage.node}`}
            >
                <FullMark resource={storage} />
                <NodeChooser storage={storage} copies={copies} />
            </Head>
            <Tabs label={name} tabs={tabs} />
            <ImportState name={name} />
            {tab === 'permissions' ? (
                <Permissions path={`/storage/${name}`} />
            ) : tab === 'changes' ? (
                <ChangesTab object={`storage/${name}`} />
            ) : tab === 'backup' && contents.includes(tab) ? (
                <StorageBackups key={storage.id} node={storage.node} storage={name} />
            ) : contents.includes(tab) ? (
                <StorageContent key={storage.id + tab} node={storage.node} storage={name} content={tab} />
            ) : (
                <Summary storage={storage} copies={copies} />
            )}
        </>
    );
}
