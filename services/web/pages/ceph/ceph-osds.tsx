// The OSDs of Ceph, drawn in their hosts.
import { useState } from 'preact/hooks';
import { toText } from '../../core/schema';
import { Answer } from '../../forms/answer';
import { nodeNames } from '../../forms/choices';
import { useFresh, useFreshApi, type Row } from '../../forms/data';
import { Section, type RowAction, type RowControls } from '../../forms/section';
import type { FormSpec } from '../../forms/use-form';
import { Icon } from '../../ui/icon';
import { Loaded } from '../../ui/parts';
import { BytesMeter } from '../../ui/usage';
import { previewedRequest } from '../../ui/preview';
import { t } from '../../texts/ceph';
import { formatBytes } from '../../words/format';
import { RollingButton, Safety, powerActions, rollingPanel } from './ceph-daemons';
import { CEPH, anyNode } from './ceph-shared';
import { FreeDisks, readDisks, stablePath } from '../storage/disk-forms';
import '../storage/disks.css';

const OSD = `${CEPH}/osd/{osdid}`;

const isUp = (row: Row) => row.status === 'up';

function Osd({ row, controls }: { row: Row; controls?: RowControls }) {
    const tone = isUp(row) ? (row.in ? 'ok' : 'warn') : 'bad';
    const facts = [
        row.device_class,
        isUp(row) && t('latency', { ms: Number(row.commit_latency_ms) }),
        row.ceph_version_short,
    ];
    return (
        <li class={`pool-disk pool-${tone}`}>
            <div class="ceph-osd-head">
                <b>{toText(row.name)}</b>
                <span class={`grow ${tone}`}>
                    {[t.known(toText(row.status)), !row.in && t('isOut')].filter(Boolean).join(', ')}
                </span>
                {controls?.menu(row)}
            </div>
            <BytesMeter used={Number(row.bytes_used)} total={Number(row.total_space)} />
            {controls && <div class="muted">{facts.filter(Boolean).map(toText).join(' · ')}</div>}
        </li>
    );
}

export function Hosts({ rows, controls }: { rows: Row[]; controls?: RowControls }) {
    const hosts = [...new Set(rows.map((row) => toText(row.host)))].sort();
    return (
        <ul class="pool-members">
            {hosts.map((host) => {
                const osds = rows.filter((row) => toText(row.host) === host);
                return (
                    <li key={host} class={osds.some(isUp) ? 'pool-group' : 'pool-group pool-bad'}>
                        <b class="name">
                            <Icon name="node" /> {host || t('noHost')}
                        </b>
                        <ul class="pool-members">
                            {osds.map((row) => (
                                <Osd key={toText(row.name)} row={row} controls={controls} />
                            ))}
                        </ul>
                    </li>
                );
            })}
        </ul>
    );
}

function diskInputs(host: string, fast: Row[] = []): Partial<FormSpec> {
    const offered = fast.map((disk) => ({
        value: stablePath(disk),
        label: `${toText(disk.devpath)} · ${formatBytes(Number(disk.size))}`,
    }));
    return {
        controls: { dev: (input) => <FreeDisks {...input} host={host} /> },
        labels: {
            dev: t('disk'),
            db_dev: t('dbDisk'),
            wal_dev: t('walDisk'),
            encrypted: t('encrypt'),
            'crush-device-class': t('deviceClass'),
        },
        help: { encrypted: '' },
        suggestions: { db_dev: offered, wal_dev: offered, 'crush-device-class': ['hdd', 'ssd', 'nvme'] },
    };
}

function Details({ row }: { row: Row }) {
    const details = useFreshApi(`GET ${OSD}/metadata`, { node: toText(row.host), osdid: Number(row.id) }, 0);
    return <Loaded from={details}>{(data) => <Answer data={data} />}</Loaded>;
}

function osdActions(): RowAction[] {
    const fixed = (row: Row) => ({ node: anyNode(), osdid: Number(row.id) });
    const order = (
        name: string,
        label: string,
        icon: RowAction['icon'],
        applies: RowAction['applies'],
    ): RowAction => ({
        name,
        icon,
        label,
        applies,
        form: (row) => ({
            method: `POST ${OSD}/${name}`,
            fixed: fixed(row),
            first: ['deep'],
            labels: { deep: t('deep') },
        }),
    });
    return [
        {
            name: 'details',
            icon: 'info',
            label: t('details'),
            applies: (row) => !!row.host,
            view: (row) => <Details row={row} />,
        },
        ...powerActions((row) => toText(row.name), isUp),
        order('scrub', t('scrub'), 'check', isUp),
        order('in', t('takeIn'), 'plus', (row) => !row.in),
        order('out', t('takeOut'), 'move', (row) => !!row.in),
        {
            name: 'replace',
            icon: 'wrench',
            label: t('replace'),
            note: t('replaceNote'),
            applies: (row) => !!row.host,
            form: (row) => ({
                method: `POST ${OSD}/replace`,
                fixed: { ...fixed(row), node: toText(row.host) },
                first: ['dev'],
                ...diskInputs(toText(row.host)),
            }),
        },
        {
            name: 'destroy',
            icon: 'trash',
            label: t('destroy'),
            applies: (row) => !row.in && !isUp(row),
            form: (row) => ({
                method: `DELETE ${OSD}`,
                fixed: fixed(row),
                initial: { cleanup: '1' },
                labels: { cleanup: t('wipe'), force: t('force') },
                preview: () => <Safety daemon={toText(row.name)} action="destroy" />,
                question: (params) => ({
                    title: t('destroyQuestion', { name: toText(row.name) }),
                    verb: t('destroy'),
                    ...previewedRequest(`DELETE ${OSD}`, params, toText(row.name)),
                }),
                destroys: true,
                wait: true,
            }),
        },
    ];
}

export function Osds() {
    const [host, setHost] = useState(anyNode());
    const fast = useFresh(
        `fast disks of ${host}`,
        () => readDisks(host, { type: 'journal_disks', skipsmart: 1 }),
        0,
    );
    return (
        <Section
            thing="osd"
            title={t('osds')}
            api="/cluster/ceph/osds"
            id="name"
            columns={['name']}
            layout={(rows, controls) => <Hosts rows={rows} controls={controls} />}
            empty={t('noOsds')}
            add={{
                method: `POST ${CEPH}/osd`,
                first: ['node', 'dev', 'db_dev', 'encrypted'],
                choices: { node: nodeNames() },
                initial: { node: anyNode() },
                onNode: (node) => node && setHost(node),
                ...diskInputs(host, fast.data),
            }}
            actions={osdActions()}
            panel={rollingPanel('osd')}
        >
            <RollingButton />
        </Section>
    );
}
