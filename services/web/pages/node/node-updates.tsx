// The updates of a node, with their changelogs, and the installed versions.
import { call } from '../../app/api';
import { lacks } from '../../app/rights';
import { query } from '../../app/router';
import { useCall } from '../../app/use-api';
import { runChange, useFresh } from '../../forms/data';
import { openPanel, WidePanel } from '../../forms/panel';
import type { Api } from '../../gen/api';
import { Button } from '../../ui/button';
import { confirm } from '../../ui/dialog';
import { Note } from '../../ui/note';
import { Card, Facts, Loaded, Table, type Column } from '../../ui/parts';
import { t } from '../../texts/system';
import { NodeUpgrade } from './node-upgrade';

type Package = Api['GET /nodes/{node}/apt/update']['out'][number];

function Changelog({ node, name }: { node: string; name: string }) {
    const log = useCall('GET /nodes/{node}/apt/changelog', { node, name });
    return (
        <WidePanel title={`${t('changelog')} · ${name}`}>
            <Loaded from={log}>{(text) => <pre>{text}</pre>}</Loaded>
        </WidePanel>
    );
}

async function install(node: string, count: number): Promise<void> {
    const title = `${t('install')} · ${node}`;
    if (await confirm({ title, text: t('installText', { count }), verb: t('install'), harmless: true }))
        await runChange(title, call('POST /nodes/{node}/apt/upgrade', { node }));
}

const columns = (): Column<Package>[] => [
    {
        title: t('package'),
        cell: (row) => (
            <button
                type="button"
                class="link"
                title={t('changelog')}
                onClick={() => openPanel({ action: 'changelog', for: row.Package })}
            >
                {row.Package}
            </button>
        ),
    },
    { title: t('installed'), cell: (row) => row.OldVersion ?? t('newPackage'), minor: true },
    { title: t('available'), cell: (row) => row.Version },
    {
        title: t('origin'),
        cell: (row) => (row.Security ? <span class="warn">{t('security')}</span> : row.Origin),
    },
    { title: t('purpose'), cell: (row) => row.Title, minor: true },
];

export default function NodeUpdates({ node }: { node: string }) {
    const updates = useFresh(`updates ${node}`, () => call('GET /nodes/{node}/apt/update', { node }), 0);
    const versions = useFresh(`versions ${node}`, () => call('GET /nodes/{node}/apt/versions', { node }), 0);
    if (query.value.get('action') === 'changelog')
        return <Changelog node={node} name={query.value.get('for') ?? ''} />;
    const count = updates.data?.length ?? 0;
    const kernel = versions.data?.[0]?.RestartKernel;
    const refresh = () =>
        runChange(`${t('refresh')} · ${node}`, call('POST /nodes/{node}/apt/update', { node }));
    return (
        <div class="page">
            <div class="row">
                <Button
                    icon="restart"
                    refusal={lacks('POST /nodes/{node}/apt/update', { node })}
                    onClick={refresh}
                >
                    {t('refresh')}
                </Button>
                <Button
                    kind="main"
                    refusal={
                        lacks('POST /nodes/{node}/apt/upgrade', { node }) ??
                        (count ? undefined : t('noUpdates'))
                    }
                    onClick={() => install(node, count)}
                >
                    {t('install')}
                </Button>
            </div>
            {kernel && <Note text={t('needsRestart', { kernel })} />}
            <Loaded from={updates}>
                {(rows) => (
                    <Card title={t('updates')}>
                        <Table label={t('updates')} columns={columns()} rows={rows} empty={t('noUpdates')} />
                    </Card>
                )}
            </Loaded>
            <NodeUpgrade node={node} />
            <Card title={t('versions')}>
                <Loaded from={versions}>
                    {([own, ...rows]) => (
                        <Facts
                            facts={[
                                ['Atoll', own.Version],
                                [t('kernel'), own.RunningKernel],
                                ...rows.map((row): [string, string] => [
                                    row.Package ?? '',
                                    row.CurrentState === 'Installed'
                                        ? `${row.Version}`
                                        : t('halfInstalled', { version: row.Version ?? '' }),
                                ]),
                            ]}
                        />
                    )}
                </Loaded>
            </Card>
        </div>
    );
}
