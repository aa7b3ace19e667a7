// One Kubernetes cluster: its health, its nodes, and the work under way.
import { call } from '../../app/api';
import { say } from '../../app/messages';
import { lacks } from '../../app/rights';
import { query } from '../../app/router';
import { phone } from '../../app/settings';
import { taskProgress } from '../../app/task-progress';
import { tasks } from '../../app/tasks';
import { isUnderWay, POLL_MS } from '../../core/fleet';
import { outcomeOf } from '../../core/task';
import { runChange, useFresh } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel, openPanel, Split } from '../../forms/panel';
import { labelOf } from '../../forms/schema';
import { t as common } from '../../texts/common';
import { t as fleets } from '../../texts/fleets';
import { t } from '../../texts/kubernetes';
import { Button } from '../../ui/button';
import { Menu, type MenuItem } from '../../ui/menu';
import { Note, type Cure } from '../../ui/note';
import { Card, Facts, Head, Loaded, Table, type Column } from '../../ui/parts';
import { TaskLink } from '../../ui/tasks';
import { GuestLink, LogLink, Progress, State } from './fleet-parts';
import { deleteShown } from './fleet-verbs';
import { showReady, showVersion, wantedNodes } from './kubernetes';
import { addGroups, clusterForms, clusterVerbs, deletionOfCluster, type Cluster } from './kubernetes-forms';
import type { PlaceProps } from '../places';

type Node = NonNullable<Cluster['nodes']>[number];

async function readCluster(name: string): Promise<Cluster> {
    return (await addGroups([await call('GET /cluster/kubernetes/{name}', { name })]))[0];
}

function FleetLink({ name, count = 0 }: { name: string; count?: number }) {
    return (
        <a class="fleet-link" href={`/fleets/${name}`}>
            {t('inFleet', { count, name })}
        </a>
    );
}

/** The fleets know the jobs of the nodes. A user without a right on one of them gets no links to its logs. */
async function readJobs(names: string[]) {
    const read = (fleet: string) => call('GET /cluster/fleets/{fleet}/members', { fleet }).catch(() => []);
    const members = await Promise.all(names.map(read));
    return new Map(members.flat().map((member) => [member.name, member.task]));
}

function problemOf({ status, problem = '', 'upgrade-to': version }: Cluster): string {
    if (version && status === 'degraded') return t('upgradeStopped', { version });
    return say(problem).split('\n')[0] || (status === 'paused' ? t('aboutPause') : '');
}

function remedyOf({ name, status, 'upgrade-to': unfinished }: Cluster): Cure | undefined {
    const label = fleets('resume');
    const resume = () =>
        void runChange(`${label} · ${name}`, call('POST /cluster/kubernetes/{name}/scale', { name }));
    if (status === 'paused')
        return { label, refusal: lacks('POST /cluster/kubernetes/{name}/scale', { name }), run: resume };
    return unfinished
        ? {
              label: t('continueUpgrade'),
              refusal: lacks('POST /cluster/kubernetes/{name}/upgrade', { name }),
              run: () => openPanel({ action: 'upgrade' }),
          }
        : undefined;
}

function shareOf(row: Cluster): number {
    const next = row['upgrade-to'];
    const done = next ? row.nodes?.filter(({ version }) => version?.endsWith(next)).length : row.ready;
    return (done ?? 0) / (wantedNodes(row) || 1);
}

function Summary({ row }: { row: Cluster }) {
    const { name, status } = row;
    const task = tasks.value.find(({ type, id }) => type.startsWith('kube') && id === name);
    const progress = task && taskProgress.value.get(task.upid);
    const problem = problemOf(row);
    return (
        <>
            {problem && <Note text={problem} cure={remedyOf(row)} />}
            {row.ended && <Note text={t('hasEnded', { date: row.ended })} />}
            <div class="card stack fleet-facts">
                <Facts
                    facts={[
                        [t('health'), <State status={status} />],
                        [t('readyNodes'), showReady(row)],
                        [fleets('version'), showVersion(row)],
                        [t('nextVersion'), !row['upgrade-to'] && row['next-version']],
                        [t('controlNodes'), <FleetLink name={name} count={row['control-nodes']} />],
                        [
                            t('workers'),
                            [...row.groups].map(([group, count]) => (
                                <FleetLink name={`${name}-${group}`} count={count} />
                            )),
                        ],
                        [t('apiAddress'), row.address],
                        [t('network'), row.network],
                        [t('volumes'), row.volumes],
                        [t('lastTask'), task && <TaskLink task={task} />],
                        [labelOf('comment'), row.comment],
                    ]}
                />
                {isUnderWay(status) && (
                    <Progress
                        share={progress?.share ?? shareOf(row)}
                        text={progress?.detail || fleets.known(`state-${status}`)}
                    />
                )}
                {status !== 'healthy' && status !== 'paused' && outcomeOf(task?.status) === 'failed' && (
                    <pre>{say(task?.status ?? '')}</pre>
                )}
            </div>
        </>
    );
}

function Nodes({ row: { name, groups, nodes = [] } }: { row: Cluster }) {
    const names = [name, ...[...groups.keys()].map((group) => `${name}-${group}`)];
    const jobs = useFresh(names.join(), () => readJobs(names), 2 * POLL_MS).data;
    const logOf = (node: Node) => <LogLink name={node.name} task={jobs?.get(node.name)} />;
    const failed = nodes.filter(({ status, detail }) => status === 'failed' && detail);
    const columns: Column<Node>[] = [
        {
            title: common('name'),
            cell: (node) => (
                <span class="row-name">
                    <GuestLink {...node} />
                </span>
            ),
        },
        {
            title: common('status'),
            cell: (node) => <State status={node.status} detail={failed.includes(node) ? '' : node.detail} />,
        },
        { title: t('role'), cell: ({ role }) => t.known(`role-${role}`), minor: true },
        { title: fleets('version'), cell: ({ version }) => version, minor: true },
        { title: t('address'), cell: ({ address }) => address, minor: true },
        { title: t('host'), cell: ({ node }) => node, minor: true },
        { title: fleets('job'), cell: logOf },
    ];
    return (
        <>
            {failed.map((node) => (
                <Card key={node.name} title={t('lastLines', { name: node.name ?? '' })} action={logOf(node)}>
                    <pre>{node.detail}</pre>
                </Card>
            ))}
            <Card title={common('nodes')}>
                <Table label={common('nodes')} columns={columns} rows={nodes} empty={t('noNodes')} />
            </Card>
        </>
    );
}

function Buttons({ row }: { row: Cluster }) {
    const { name } = row;
    const refusal = lacks('DELETE /cluster/kubernetes/{name}', { name });
    const buttons = phone.value ? 2 : 3;
    const items = clusterVerbs().map((verb) => ({
        ...verb,
        refusal: lacks(verb.method, { name }),
        run: () => openPanel({ action: verb.name }),
    }));
    const run = () => void deleteShown(name, deletionOfCluster(name), '/kubernetes');
    const label = t('cancelUpgrade');
    const cancel = () =>
        void runChange(`${label} · ${name}`, call('POST /cluster/kubernetes/{name}/cancel', { name }));
    const more: MenuItem[] = row['upgrade-to']
        ? [
              {
                  icon: 'history',
                  label,
                  refusal: lacks('POST /cluster/kubernetes/{name}/cancel', { name }),
                  run: cancel,
              },
          ]
        : [];
    const remove: MenuItem = { icon: 'trash', label: common('delete'), destroys: true, refusal, run };
    return (
        <div class="row">
            {items.slice(0, buttons).map((item) => (
                <Button key={item.name} icon={item.icon} refusal={item.refusal} onClick={item.run}>
                    {item.label}
                </Button>
            ))}
            <Menu
                label={common('more')}
                kind="plain"
                items={() => [...items.slice(buttons), ...more, remove]}
            />
        </div>
    );
}

export default function ClusterPlace({ params: { name } }: PlaceProps) {
    const loading = useFresh(name, () => readCluster(name), POLL_MS);
    const form = loading.data && clusterForms.get(query.value.get('action') ?? '')?.(loading.data);
    return (
        <>
            <Head
                title={name}
                detail={
                    <a class="underlined" href="/kubernetes">
                        Kubernetes
                    </a>
                }
            >
                {loading.data && <Buttons row={loading.data} />}
            </Head>
            <Split panel={form && <FormPanel {...form} onClose={closePanel} />}>
                <div class="page">
                    <Loaded from={loading}>
                        {(row) => (
                            <>
                                <Summary row={row} />
                                <Nodes row={row} />
                            </>
                        )}
                    </Loaded>
                </div>
            </Split>
        </>
    );
}
