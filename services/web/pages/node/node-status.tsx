// The load, the hardware, the guests and the storages of a node.
import { figuresOf } from '../../app/resources';
import { may } from '../../app/rights';
import { useCall } from '../../app/use-api';
import type { Resource } from '../../core/resource';
import type { Api } from '../../gen/api';
import { valueWords } from '../../texts/values';
import { Card, Facts, Loaded, Table, type Column } from '../../ui/parts';
import { BytesMeter, Gauge, ResourceLink } from '../../ui/usage';
import { t as common } from '../../texts/common';
import { t as datacenter } from '../../texts/datacenter';
import { formatPercent } from '../../words/format';
import { t } from '../../texts/nodes';
import { busiestGuests, LoadTable } from '../cluster/datacenter';

function Load({ status }: { status: Api['GET /nodes/{node}/status']['out'] }) {
    const { cpu = 0, cpuinfo, memory, rootfs, swap } = status;
    const cores = cpuinfo?.cpus ?? 0;
    const gauge = (title: string, usage?: { used?: number; total?: number }) =>
        usage?.total ? <Gauge title={title} used={usage.used ?? 0} total={usage.total} /> : null;
    return (
        <div class="cards">
            <Card title={t('load')}>
                <div class="gauges">
                    <Gauge title={common('cpu')} used={cpu * cores} total={cores} cores />
                    {gauge(common('memory'), memory)}
                    {gauge(t('rootDisk'), rootfs)}
                    {gauge(t('swap'), swap)}
                </div>
            </Card>
            <Card title={t('machine')}>
                <Facts
                    facts={[
                        [t('processor'), cpuinfo?.model],
                        [t('loadAverage'), status.loadavg?.join(' · ')],
                        [t('ioWait'), formatPercent(status.wait ?? 0, 1)],
                        [t('kernel'), status['current-kernel']?.release],
                        [t('bootMode'), t.known(status['boot-info']?.mode ?? '')],
                    ]}
                />
            </Card>
        </div>
    );
}

function AuditedLoad({ node }: { node: string }) {
    const status = useCall('GET /nodes/{node}/status', { node }, 5000);
    return <Loaded from={status}>{(data) => <Load status={data} />}</Loaded>;
}

function Residents({ node }: { node: string }) {
    const own = figuresOf('qemu', 'lxc', 'storage').filter((resource) => resource.node === node);
    const usage = (row: Resource) =>
        row.maxdisk ? <BytesMeter used={row.disk} total={row.maxdisk} /> : common.known(row.status);
    const columns: Column<Resource>[] = [
        { title: common('name'), cell: (row) => <ResourceLink resource={row} /> },
        {
            title: common('type'),
            cell: (row) => valueWords('type')?.[row.plugintype ?? ''] ?? row.plugintype,
            minor: true,
        },
        { title: t('usage'), cell: usage },
    ];
    return (
        <div class="cards">
            <Card
                title={datacenter('busiest')}
                action={<a href={`/guests?q=node:${node}`}>{common('more')}</a>}
            >
                <LoadTable
                    label={datacenter('busiest')}
                    rows={busiestGuests(own)}
                    empty={datacenter('noneRunning')}
                />
            </Card>
            <Card title={common('storage')}>
                <Table
                    label={common('storage')}
                    columns={columns}
                    rows={own.filter(({ type }) => type === 'storage')}
                    empty={t('noStorage')}
                />
            </Card>
        </div>
    );
}

export function NodeStatus({ node }: { node: string }) {
    return (
        <>
            {may('GET /nodes/{node}/status', { node }) && <AuditedLoad node={node} />}
            <Residents node={node} />
        </>
    );
}
