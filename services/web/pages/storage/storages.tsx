// The storages of the cluster, with their use and health.
import { call } from '../../app/api';
import { figuresOf, resourcesOf } from '../../app/resources';
import { lacks, may } from '../../app/rights';
import { hasPlace } from '../../app/sites';
import { isOn, splitList, toText } from '../../core/schema';
import { healthOf } from '../../core/storage-health';
import { storageType } from '../../core/storage-types';
import { useFresh, type Row } from '../../forms/data';
import { labelOf, wordFor } from '../../forms/schema';
import { Section } from '../../forms/section';
import { ChosenType, chosenType, TypeCards } from '../../forms/type-cards';
import { t as backups } from '../../texts/backups';
import { t as common } from '../../texts/common';
import { t as links } from '../../texts/pve-links';
import { t as sections } from '../../texts/sections';
import { t } from '../../texts/storages';
import { Icon } from '../../ui/icon';
import { BytesMeter } from '../../ui/usage';
import { PVE_PLACE } from '../import/pve-links';
import { storageGroups } from './storage-cards';
import { editStorageForm, newStorageForm } from './storage-form';
import { StorageKeys } from './storage-key';

const TONES = {
    disabled: 'off',
    unknown: 'off',
    unavailable: 'bad',
    noRoom: 'bad',
    full: 'warn',
    warning: 'warn',
    available: 'ok',
};

const onlineNodes = () =>
    resourcesOf('node')
        .filter(({ status }) => status === 'online')
        .map(({ node }) => node);

function healthOfRow({ storage }: Row) {
    const online = onlineNodes();
    return healthOf(
        figuresOf('storage').filter(({ name, node }) => name === storage && online.includes(node)),
    );
}

/** Returns for each storage one cause or warning that a node reports. A node that does not answer adds none. */
async function readRemarks(): Promise<Map<string, string>> {
    const read = (node: string) => call('GET /nodes/{node}/storage', { node, enabled: 1 }).catch(() => []);
    const rows = (await Promise.all(onlineNodes().map(read))).flat();
    const remarks = rows.map(
        ({ storage = '', reason, warnings }) => [storage, reason ?? warnings?.[0] ?? ''] as const,
    );
    return new Map(remarks.filter(([, remark]) => remark));
}

function Use({ row }: { row: Row }) {
    const { used, total } = healthOfRow(row);
    return <BytesMeter used={used} total={total} />;
}

function Health({ row, remark }: { row: Row; remark?: string }) {
    const { state: reported, nodes } = healthOfRow(row);
    const state = isOn(row.disable) ? 'disabled' : reported === 'available' && remark ? 'warning' : reported;
    const tone = TONES[state];
    return (
        <>
            <span class={`name ${tone}`}>
                <Icon name={tone === 'ok' ? 'check' : tone === 'off' ? 'stop' : 'warning'} />
                {nodes.length > 0 ? t('onNodes', { state: t(state), nodes: nodes.join(', ') }) : t(state)}
            </span>
            {remark && <small class="muted desktop">{remark}</small>}
            <div class="instead-of-columns">
                <Use row={row} />
            </div>
        </>
    );
}

function showType(row: Row) {
    const isShared =
        resourcesOf('storage').some(({ name, shared }) => name === row.storage && shared) || isOn(row.shared);
    return (
        <>
            {wordFor('type', toText(row.type))} {isShared && <span class="tag">{t('shared')}</span>}
            {!!row.imported && (
                <a class="mark badge warn" href={PVE_PLACE} title={links('storage')}>
                    {links('waits')}
                </a>
            )}
        </>
    );
}

function showLocation(row: Row) {
    const server = row.server ?? row.portal;
    const inner =
        row.export ??
        row.share ??
        row.datastore ??
        row.volume ??
        row.pool ??
        row.vgname ??
        (server ? undefined : row.path);
    const nodes = splitList(toText(row.nodes)).join(', ');
    return (
        <>
            {[server, inner, row.thinpool].filter(Boolean).map(toText).join(' › ')}
            {nodes && <div class="muted">{t('onlyOn', { nodes })}</div>}
        </>
    );
}

export default function Storages() {
    const remarks = useFresh('remarks', readRemarks).data;
    const groups = storageGroups();
    const type = chosenType(groups);
    return (
        <Section
            thing="storage"
            title={sections('storages')}
            api="/storage"
            id="storage"
            columns={[
                'storage',
                {
                    title: common('status'),
                    cell: (row) => <Health row={row} remark={remarks?.get(toText(row.storage))} />,
                },
                { title: sections('usage'), cell: (row) => <Use row={row} />, minor: true },
                { title: labelOf('type'), cell: showType, minor: true },
                'content',
                { title: t('where'), cell: showLocation, minor: true },
            ]}
            link={(row) => `/storage/${encodeURIComponent(toText(row.storage))}`}
            empty={sections('noStorages')}
            chooser={!type && <TypeCards groups={groups} />}
            addIntro={type && <ChosenType type={type} />}
            add={type && newStorageForm(type)}
            edit={editStorageForm}
            actions={[
                {
                    name: 'key',
                    icon: 'lock',
                    label: backups('key'),
                    refusal: ({ storage }) => lacks('GET /storage/{storage}/keys', { storage }),
                    // A storage without a key may still hold encrypted backups.
                    applies: (row) => storageType(row.type).keys.includes('encryption-key'),
                    view: (row) => <StorageKeys storage={toText(row.storage)} />,
                },
            ]}
            remove={() => ({ previewed: true, force: sections('forceStorage') })}
        >
            {may('GET /cluster/ceph/overview') && hasPlace('/ceph') && (
                <a class="btn" href="/ceph">
                    <Icon name="storage" />
                    Ceph
                </a>
            )}
        </Section>
    );
}
