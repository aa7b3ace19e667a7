// The network interfaces of a node. A change is staged until the user applies it.
import { call, request } from '../../app/api';
import { may } from '../../app/rights';
import { query } from '../../app/router';
import { isBridge, ownerOf, portsOf } from '../../core/network/interfaces';
import { isOn, toValues, type Values } from '../../core/schema';
import { Answer } from '../../forms/answer';
import { useFresh, type Row } from '../../forms/data';
import { wordFor } from '../../forms/schema';
import { Section } from '../../forms/section';
import { Icon } from '../../ui/icon';
import type { Column } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { t } from '../../texts/host-network';
import { t as sections } from '../../texts/sections';
import { readInterfaces } from '../network/network-data';
import { ChangeBar, StagedReview, UplinkReview, useChange } from './node-network-change';
import { interfaceForm } from './node-network-form';
import '../network/network.css';

const API = '/nodes/{node}/network';

function Link({ entry }: { entry: Values }) {
    const isUp = isOn(entry.active);
    return (
        <span class="net-status net-word">
            <Icon name={isUp ? 'check' : 'stop'} tone={isUp ? 'ok' : 'off'} />
            {t(isUp ? 'up' : isOn(entry.exists) ? 'down' : 'missing')}
        </span>
    );
}

function describeType(entry: Values): string {
    const details = [
        isOn(entry.bridge_vlan_aware) && t('vlanAware'),
        entry.bond_mode && wordFor('bond_mode', entry.bond_mode),
    ];
    return [wordFor('type', entry.type), ...details].filter(Boolean).join(' · ');
}

function describeAddresses({ method, method6, cidr, cidr6, gateway, gateway6 }: Values) {
    const lines = [
        [method === 'dhcp' ? 'DHCP' : cidr, gateway],
        [{ dhcp: 'DHCPv6', auto: 'SLAAC' }[method6] ?? cidr6, gateway6],
    ];
    return lines.map(
        ([address, via]) =>
            address && (
                <div>
                    {address} {via && <small class="muted">{t('via', { gateway: via })}</small>}
                </div>
            ),
    );
}

function columnsOf(all: Values[]): Column<Values>[] {
    const describePorts = (entry: Values) => {
        const owner = ownerOf(all, entry.iface);
        return [portsOf(entry).join(', '), owner && t('portOf', owner)].filter(Boolean).join(' · ');
    };
    return [
        { title: common('name'), cell: ({ iface }) => <span class="net-word">{iface}</span> },
        { title: common('status'), cell: (entry) => <Link entry={entry} /> },
        { title: common('type'), cell: describeType, minor: true },
        { title: t('addresses'), cell: describeAddresses },
        { title: t('ports'), cell: describePorts, minor: true },
        { title: t('comment'), cell: ({ comments }) => comments, minor: true },
    ];
}

function Interfaces({ node, all }: { node: string; all: Values[] }) {
    const reread = async (row: Row) =>
        request<Row>(`GET ${API}/{iface}`, { node, iface: String(row.iface) }).then(toValues);
    return (
        <Section
            thing="interface"
            title={sections('network')}
            api={API}
            id="iface"
            params={{ node }}
            read={() => readInterfaces(node)}
            columns={columnsOf(all) as Column<Row>[]}
            add={{ title: t('newInterface'), ...interfaceForm(all) }}
            edit={(row) => ({ ...interfaceForm(all, row as Values), reread: () => reread(row) })}
            remove={() => ({ text: t('deletionWaits'), lost: [] })}
            actions={[
                {
                    name: 'details',
                    icon: 'list',
                    label: sections('details'),
                    view: (row) => <Answer data={row} />,
                },
            ]}
        />
    );
}

/** Only a user who may audit the node sees its changes. */
function AuditedNetwork({ node, all }: { node: string; all?: Values[] }) {
    const change = useChange(node);
    const isBare = all !== undefined && !all.some((entry) => isBridge(entry) && portsOf(entry).length > 0);
    const plan = useFresh(`${node} ${isBare}`, async () =>
        isBare ? call('GET /nodes/{node}/network-uplink', { node }) : {},
    );
    const action = query.value.get('action');
    if (action === 'review' && change.data) return <StagedReview node={node} change={change.data} />;
    if (action === 'uplink') return <UplinkReview node={node} />;
    return (
        <>
            <ChangeBar node={node} change={change} plan={plan.data} />
            <Interfaces node={node} all={all ?? []} />
        </>
    );
}

export default function NodeNetwork({ node }: { node: string }) {
    const all = useFresh(node, () => readInterfaces(node)).data;
    return may('GET /nodes/{node}/network-change', { node }) ? (
        <AuditedNetwork node={node} all={all} />
    ) : (
        <Interfaces node={node} all={all ?? []} />
    );
}
