// The package repositories of a node.
import { call } from '../../app/api';
import { lacks } from '../../app/rights';
import { runChange, useFresh } from '../../forms/data';
import type { Api } from '../../gen/api';
import { Button } from '../../ui/button';
import { Menu } from '../../ui/menu';
import { Note } from '../../ui/note';
import { Card, Loaded, Table } from '../../ui/parts';
import { t } from '../../texts/system';

function Repositories({
    node,
    data,
}: {
    node: string;
    data: Api['GET /nodes/{node}/apt/repositories']['out'];
}) {
    const { digest, files = [], errors = [], infos = [] } = data;
    const refusal = lacks('PUT /nodes/{node}/apt/repositories', { node });
    const missing = (data['standard-repos'] ?? []).filter(({ status }) => !status);
    const add = (handle: string) =>
        void runChange(
            t('addRepository'),
            call('PUT /nodes/{node}/apt/repositories', { node, handle, digest }),
        );
    const toggle = (path: string, index: number, enabled: boolean) =>
        runChange(
            t(enabled ? 'enable' : 'disable'),
            call('POST /nodes/{node}/apt/repositories', { node, path, index, enabled, digest }),
        );
    return (
        <>
            {missing.length > 0 && (
                <div class="row">
                    <Menu
                        label={t('addRepository')}
                        kind="plain"
                        text
                        items={() =>
                            missing.map(({ handle = '', name = '' }) => ({
                                icon: 'plus',
                                label: name,
                                refusal,
                                run: () => add(handle),
                            }))
                        }
                    />
                </div>
            )}
            {missing.some(({ handle }) => handle === 'debian-security') && (
                <Note
                    text={t('noSecurity')}
                    cure={{ label: t('enable'), refusal, run: () => add('debian-security') }}
                />
            )}
            {errors.map(({ path, error }) => (
                <Note tone="bad" text={`${path}: ${error}`} />
            ))}
            {infos.map(({ path, message }) => (
                <Note text={`${path}: ${message}`} />
            ))}
            {files
                .filter(({ repositories }) => repositories?.length)
                .map(({ path = '', repositories = [] }) => (
                    <Card title={path}>
                        <Table
                            label={path}
                            rows={repositories}
                            columns={[
                                { title: t('address'), cell: (row) => <code>{row.URIs?.join(' ')}</code> },
                                { title: t('suites'), cell: (row) => row.Suites?.join(' ') },
                                {
                                    title: t('components'),
                                    cell: (row) => row.Components?.join(' '),
                                    minor: true,
                                },
                                { title: t('types'), cell: (row) => row.Types?.join(' '), minor: true },
                                {
                                    title: t('state'),
                                    cell: (row) => (
                                        <span class={row.Enabled ? 'ok' : 'muted'}>
                                            {t(row.Enabled ? 'enabled' : 'disabled')}
                                        </span>
                                    ),
                                },
                                {
                                    title: t('actions'),
                                    cell: (row) => (
                                        <Button
                                            refusal={lacks('POST /nodes/{node}/apt/repositories', { node })}
                                            onClick={() =>
                                                toggle(path, repositories.indexOf(row), !row.Enabled)
                                            }
                                        >
                                            {t(row.Enabled ? 'disable' : 'enable')}
                                        </Button>
                                    ),
                                },
                            ]}
                        />
                    </Card>
                ))}
        </>
    );
}

export default function NodeRepositories({ node }: { node: string }) {
    const all = useFresh(`repositories ${node}`, () => call('GET /nodes/{node}/apt/repositories', { node }));
    return (
        <div class="page">
            <Loaded from={all}>{(data) => <Repositories node={node} data={data} />}</Loaded>
        </div>
    );
}
