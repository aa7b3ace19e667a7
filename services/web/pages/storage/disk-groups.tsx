// The folders, volume groups and thin pools on the disks of a node.
import { request } from '../../app/api';
import { toText } from '../../core/schema';
import type { Row } from '../../forms/data';
import { Section, type SectionProps } from '../../forms/section';
import { BytesMeter } from '../../ui/usage';
import { t } from '../../texts/disks';
import { DISKS, byName, creation, removal } from './disk-forms';

/** The properties that the lists of all kinds share. */
export function kindOf(
    node: string,
    kind: 'directory' | 'lvm' | 'lvmthin' | 'zfs',
): Omit<SectionProps, 'columns'> {
    return {
        thing: kind,
        title: t(kind),
        api: `${DISKS}/${kind}`,
        id: 'name',
        params: { node },
        first: ['name', 'device', 'filesystem', 'add_storage'],
        empty: t(`${kind}Empty`),
        add: creation(node),
        edit: () => false,
        remove: () => false,
        actions: [removal(node, kind, byName)],
    };
}

export function Folders({ node }: { node: string }) {
    return (
        <Section
            {...kindOf(node, 'directory')}
            columns={[
                'name',
                'path',
                'type',
                { title: t('device'), cell: (row) => toText(row.device), minor: true },
            ]}
        />
    );
}

export function Groups({ node }: { node: string }) {
    const disksOf = (row: Row) => ((row.children ?? []) as Row[]).map((disk) => toText(disk.name)).join(', ');
    return (
        <Section
            {...kindOf(node, 'lvm')}
            read={async () => (await request<{ children: Row[] }>(`GET ${DISKS}/lvm`, { node })).children}
            columns={[
                'name',
                {
                    title: t('assigned'),
                    cell: (row) => (
                        <BytesMeter used={Number(row.size) - Number(row.free)} total={Number(row.size)} />
                    ),
                },
                { title: t('volumes'), cell: (row) => toText(row.lvcount), minor: true },
                { title: t('disks'), cell: disksOf, minor: true },
            ]}
        />
    );
}

export function ThinPools({ node }: { node: string }) {
    const read = async () =>
        (await request<Row[]>(`GET ${DISKS}/lvmthin`, { node })).map((row) => ({
            ...row,
            name: `${toText(row.vg)}/${toText(row.lv)}`,
        }));
    return (
        <Section
            {...kindOf(node, 'lvmthin')}
            read={read}
            columns={[
                'name',
                {
                    title: t('data'),
                    cell: (row) => <BytesMeter used={Number(row.used)} total={Number(row.lv_size)} />,
                },
                {
                    title: t('metadata'),
                    cell: (row) => (
                        <BytesMeter used={Number(row.metadata_used)} total={Number(row.metadata_size)} />
                    ),
                    minor: true,
                },
                { title: t('volumes'), cell: (row) => toText(row.volumes), minor: true },
            ]}
            actions={[
                removal(node, 'lvmthin', (row) => ({ name: toText(row.lv), 'volume-group': toText(row.vg) })),
            ]}
        />
    );
}
