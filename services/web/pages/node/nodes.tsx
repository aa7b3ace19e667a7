// The nodes side by side, and the cluster that they form.
import { figuresOf, resourcesOf } from '../../app/resources';
import { may } from '../../app/rights';
import { sortResources } from '../../core/filter';
import type { Resource } from '../../core/resource';
import { Subtabs } from '../../forms/subtabs';
import { MaintenanceMark } from '../../ui/guest-marks';
import { Menu } from '../../ui/menu';
import { Card, Table, type Column } from '../../ui/parts';
import { BytesMeter, CpuMeter, ResourceLink } from '../../ui/usage';
import { t as cluster } from '../../texts/cluster';
import { t as common } from '../../texts/common';
import { formatDuration, formatNumber } from '../../words/format';
import { t } from '../../texts/nodes';
import { Associates, Cluster } from '../cluster/cluster';
import { GuestCheck } from '../cluster/cluster-check';
import { ClusterProof } from '../cluster/cluster-proof';
import { nodeMenu } from './node-actions';
import { NodesTabs } from './nodes-tabs';
import type { PlaceProps } from '../places';

function NodeTable() {
    const guests = resourcesOf('qemu', 'lxc');
    const countGuests = ({ node }: Resource) => {
        const own = guests.filter((guest) => guest.node === node);
        const running = own.filter((guest) => guest.status === 'running');
        return (
            <a class="ellipsis" href={`/guests?q=node:${node}`}>
                {t('running', { count: running.length, total: formatNumber(own.length) })}
            </a>
        );
    };
    const whenOnline = (cell: Column<Resource>['cell']) => (node: Resource) =>
        node.status === 'online' && cell(node);
    const columns: Column<Resource>[] = [
        {
            title: common('name'),
            cell: (node) => (
                <span class="row">
                    <ResourceLink resource={node} />
                    <MaintenanceMark node={node} />
                </span>
            ),
        },
        { title: common('guests'), cell: countGuests },
        {
            title: common('cpu'),
            cell: (node) =>
                node.status === 'online' ? <CpuMeter resource={node} /> : common.known(node.status),
            minor: true,
        },
        {
            title: common('memory'),
            cell: whenOnline((node) => <BytesMeter used={node.mem} total={node.maxmem} />),
            minor: true,
        },
        {
            title: common('uptime'),
            cell: whenOnline(
                (node) => node.uptime > 0 && <span class="ellipsis">{formatDuration(node.uptime)}</span>,
            ),
            minor: true,
        },
        {
            title: common('actions'),
            cell: ({ node }) => <Menu label={`${common('actions')}: ${node}`} items={() => nodeMenu(node)} />,
        },
    ];
    return (
        <Table label={common('nodes')} columns={columns} rows={sortResources(figuresOf('node'), 'name')} />
    );
}

function Members() {
    return (
        <Cluster>
            <Card>
                <NodeTable />
            </Card>
        </Cluster>
    );
}

export default function Nodes({ params }: PlaceProps) {
    if (!may('GET /cluster/status')) {
        return (
            <>
                <NodesTabs current="/nodes/members" />
                <div class="page">
                    <Card>
                        <NodeTable />
                    </Card>
                </div>
            </>
        );
    }
    const tabs = [
        { name: 'members', title: t('cluster'), view: Members },
        { name: 'associates', title: cluster('associates'), view: Associates },
        { name: 'check', title: cluster('check'), view: GuestCheck },
        { name: 'proof', title: cluster('proof'), view: ClusterProof },
    ];
    return <Subtabs label={t('cluster')} base="/nodes" tabs={tabs} current={params.tab} row={NodesTabs} />;
}
