// The disks of a node; with ?view=KIND, the folders, volume groups or pools on them.
import { lacks } from '../../app/rights';
import { query } from '../../app/router';
import { toText } from '../../core/schema';
import { useFreshApi, type Row } from '../../forms/data';
import { Section, type RowAction } from '../../forms/section';
import { SubtabLinks } from '../../forms/subtabs';
import { Note } from '../../ui/note';
import { Facts, Loaded, Table, type Column } from '../../ui/parts';
import { previewedRequest } from '../../ui/preview';
import { t } from '../../texts/disks';
import { formatBytes, formatPercent } from '../../words/format';
import { DISKS, addressOf, listOf, readDisks, stablePath } from '../storage/disk-forms';
import { Folders, Groups, ThinPools } from '../storage/disk-groups';
import { Pools } from '../storage/disk-pools';
import '../storage/disks.css';

function Health({ row }: { row: Row }) {
    const warnings = listOf(row.warnings);
    if (row.health === 'FAILED') return <span class="bad">{t('FAILED')}</span>;
    if (warnings.length > 0) return <span class="warn">{warnings.join('; ')}</span>;
    return <span class={row.health === 'PASSED' ? 'ok' : 'muted'}>{t.known(toText(row.health))}</span>;
}

function Use({ row }: { row: Row }) {
    if (!row.used) return <span class="ok">{t('free')}</span>;
    return (
        <>
            {t.known(toText(row.used))}
            <div class="muted">{listOf(row.users)[0]}</div>
        </>
    );
}

const lifeOf = (row: Row) => (typeof row.wearout === 'number' ? formatPercent(row.wearout / 100) : '');

function Smart({ node, disk }: { node: string; disk: Row }) {
    const columns = (['name', 'value', 'worst', 'threshold', 'raw'] as const).map((name): Column<Row> => ({
        title: t(name),
        cell: (row) => toText(row[name]),
        minor: name === 'worst',
    }));
    return (
        <Loaded from={useFreshApi<Row>(`GET ${DISKS}/smart`, { node, disk: stablePath(disk) }, 0)}>
            {(smart) => (
                <div class="stack">
                    {listOf(smart.warnings).map((text) => (
                        <Note key={text} text={text} />
                    ))}
                    <Facts
                        facts={[
                            [t('health'), t.known(toText(smart.health))],
                            [t('life'), lifeOf(smart)],
                            [t('temperature'), smart.temperature ? `${toText(smart.temperature)} °C` : ''],
                            [t('serial'), toText(disk.serial)],
                            [t('stablePath'), toText(disk.by_id_link)],
                        ]}
                    />
                    {smart.type === 'ata' ? (
                        <Table label={t('smart')} columns={columns} rows={smart.attributes as Row[]} />
                    ) : (
                        <pre class="disk-text">{toText(smart.text)}</pre>
                    )}
                </div>
            )}
        </Loaded>
    );
}

function diskActions(node: string): RowAction[] {
    return [
        {
            name: 'smart',
            icon: 'info',
            label: t('smart'),
            applies: (row) => !row.parent,
            refusal: lacks(`GET ${DISKS}/smart`, { node }),
            view: (row) => <Smart node={node} disk={row} />,
        },
        {
            name: 'init',
            icon: 'storage',
            label: t('initialize'),
            applies: (row) => !row.parent && !row.used,

            form: (row) => ({ method: `POST ${DISKS}/initgpt`, fixed: { node, disk: stablePath(row) } }),
        },
        {
            name: 'wipe',
            icon: 'trash',
            label: t('wipe'),
            applies: (row) => Boolean(row.used),

            form: (row) => ({
                method: `PUT ${DISKS}/wipedisk`,
                fixed: { node, disk: stablePath(row) },
                destroys: true,
                wait: true,
                notes: () =>
                    listOf(row.users).map((user) => ({
                        text: t('inUse', { user }),
                        tone: 'bad',
                        blocks: true,
                    })),
                preview: () => (
                    <Facts
                        facts={[
                            [t('stablePath'), stablePath(row)],
                            [t('size'), formatBytes(Number(row.size))],
                            [t('contents'), listOf(row.contents).map((text) => <div key={text}>{text}</div>)],
                        ]}
                    />
                ),
                question: (params) => ({
                    title: t('wipeQuestion', { name: stablePath(row), size: formatBytes(Number(row.size)) }),
                    verb: t('wipe'),
                    ...previewedRequest(
                        `PUT ${DISKS}/wipedisk`,
                        params,
                        toText(row.devpath).replace('/dev/', ''),
                    ),
                }),
            }),
        },
    ];
}

function Disks({ node }: { node: string }) {
    return (
        <Section
            thing="disk"
            title={t('disks')}
            api={`${DISKS}/list`}
            id="devpath"
            params={{ node }}
            read={() => readDisks(node, {})}
            columns={[
                {
                    title: t('device'),
                    cell: (row) => (
                        <span class={row.parent ? 'disk-partition' : ''}>{toText(row.devpath)}</span>
                    ),
                },
                { title: t('size'), cell: (row) => formatBytes(Number(row.size)) },
                { title: t('use'), cell: (row) => <Use row={row} /> },
                { title: t('health'), cell: (row) => <Health row={row} /> },
                { title: t('life'), cell: lifeOf, minor: true },
                { title: t('kind'), cell: (row) => t.known(toText(row.type)), minor: true },
                {
                    title: t('model'),
                    cell: (row) => (row.model === 'unknown' ? '' : toText(row.model)),
                    minor: true,
                },
            ]}
            empty={t('noDisks')}
            actions={diskActions(node)}
        />
    );
}

const VIEWS = { disks: Disks, zfs: Pools, lvmthin: ThinPools, lvm: Groups, directory: Folders };
type View = keyof typeof VIEWS;

export default function NodeDisks({ node }: { node: string }) {
    const names = (lacks(`GET ${DISKS}/zfs`, { node }) ? ['disks'] : Object.keys(VIEWS)) as View[];
    const current = names.find((name) => name === query.value.get('view')) ?? 'disks';
    const Content = VIEWS[current];
    return (
        <>
            <SubtabLinks
                label={t('disks')}
                links={names.map((name) => ({ href: addressOf(node, name), title: t(name) }))}
                current={addressOf(node, current)}
            />
            <Content node={node} />
        </>
    );
}
