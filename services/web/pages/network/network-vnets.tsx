// The vnets. The address ?vnet=NAME shows the subnets of one.
import { call } from '../../app/api';
import { lacks, may } from '../../app/rights';
import { go, query } from '../../app/router';
import type { Values } from '../../core/schema';
import { hasNode, isTunnel, kept, type Sdn } from '../../core/network/sdn';
import { runChange } from '../../forms/data';
import { Input, type InputProps } from '../../forms/input';
import type { RowAction } from '../../forms/section';
import type { FormSpec } from '../../forms/use-form';
import { confirm } from '../../ui/dialog';
import { t as common } from '../../texts/common';
import { t } from '../../texts/network';
import { vnetTexts } from '../../texts/network-inputs';
import { t as places } from '../../texts/places';
import { SDN, onlineNodes, useSdn, zoneOf } from './network-data';
import { PendingSection, requiredInputs } from './network-section';
import { NodeState } from './network-state';
import { Subnets } from './network-subnets';

/** Returns the lowest VXLAN id from 1000 on that no vnet or zone has. */
function freeTunnelId(sdn: Sdn): string {
    const used = new Set([...sdn.vnets.map(({ tag }) => tag), ...sdn.zones.map((zone) => zone['vrf-vxlan'])]);
    let id = 1000;
    while (used.has(String(id))) id++;
    return String(id);
}

function vnetForm(sdn: Sdn, zones: Values[], vnet?: Values): Partial<FormSpec> {
    const typeOf = (values: Values) => zoneOf(sdn, values).type;
    const propose = ({ zone = zones[0]?.zone ?? '' }: Values) => ({
        zone,
        tag: isTunnel(zoneOf(sdn, { zone })) ? freeTunnelId(sdn) : '',
    });
    const tagInput = (input: InputProps, values: Values) => {
        const kind = isTunnel(zoneOf(sdn, values)) ? 'tunnelId' : 'vlanId';
        const field = { ...input.field, required: typeOf(values) !== 'qinq' };
        return <Input {...input} field={field} label={t(kind)} help={t(`${kind}Help`)} />;
    };
    const choices = zones.map(({ zone, type }) => ({ value: zone, label: `${zone} (${t.known(type)})` }));
    return {
        ...vnetTexts(),
        first: ['vnet', 'zone', 'alias', 'tag'],
        hide: ['type'],
        initial: vnet ? undefined : propose,
        extra: requiredInputs(`POST ${SDN}/vnets`, ['zone']),
        choices: { zone: choices },
        controls: { tag: tagInput },
        absent: (values) => [
            ...(typeOf(values) === 'simple' ? ['tag'] : []),
            ...(typeOf(values) === 'evpn' ? ['vlanaware'] : []),
        ],
        notes: ({ tag = '' }) => [
            !vnet &&
                zones.length === 0 && {
                    text: t('needsZone'),
                    cure: { label: t('newZone'), href: '/network/zones?add=1' },
                    blocks: true,
                },
            vnet && vnet.state !== 'new' && tag !== (vnet.tag ?? '') && { text: t('tagMovesGuests') },
        ],
    };
}

async function removeNetwork(name: string): Promise<void> {
    const question = { title: t('removeQuestion', { name }), verb: t('remove'), lost: [t('lostNetwork')] };
    if (await confirm(question))
        await runChange(
            `${t('removeNetwork')} · ${name}`,
            call('DELETE /cluster/sdn/networks/{name}', { name }),
        );
}

function actionsOf(sdn: Sdn): RowAction[] {
    const columns = { ip: t('address'), mac: t('mac'), nexthop: t('via') };
    const hosts: RowAction = {
        name: 'hosts',
        icon: 'list',
        label: t('knownAddresses'),
        applies: (row) => row.state !== 'new' && zoneOf(sdn, row as Values).type === 'evpn',
        view: (row) => (
            <NodeState
                nodes={onlineNodes().filter((node) => hasNode(zoneOf(sdn, row as Values), node))}
                tables={[{ title: t('knownAddresses'), path: 'vnets/{vnet}/mac-vrf', columns }]}
                params={{ vnet: String(row.vnet) }}
            />
        ),
    };
    const remove: RowAction = {
        name: 'remove',
        icon: 'trash',
        label: t('removeNetwork'),
        applies: ({ vnet, zone, state }) => vnet === zone && !state,
        refusal: ({ vnet }) => lacks('DELETE /cluster/sdn/networks/{name}', { name: vnet }),
        run: ({ vnet }) => void removeNetwork(String(vnet)),
    };
    const firewall: RowAction = {
        name: 'firewall',
        icon: 'lock',
        label: places('firewall'),
        applies: ({ state }) => state !== 'new',
        run: ({ vnet }) => go(`/firewall/vnets?vnet=${vnet}`),
    };
    return [hosts, firewall, remove];
}

function SubnetsLink({ vnet }: { vnet: string }) {
    const own = kept(useSdn().subnets).filter((subnet) => subnet.vnet === vnet);
    return (
        <a href={`/network/vnets?vnet=${vnet}`}>
            {own.map(({ cidr }) => cidr).join(', ') || t('addSubnets')}
        </a>
    );
}

export function Vnets() {
    const sdn = useSdn();
    const chosen = sdn.vnets.find(({ vnet }) => vnet === query.value.get('vnet'));
    if (chosen) return <Subnets key={chosen.vnet} vnet={chosen} />;
    const zones = kept(sdn.zones).filter(({ zone }) => may('POST /cluster/sdn/vnets', { zone }));
    return (
        <PendingSection
            thing="vnet"
            kind="vnets"
            title={t('vnets')}
            addTitle={t('newVnet')}
            api={`${SDN}/vnets`}
            item={`${SDN}/vnets/{vnet}`}
            columns={[
                { title: common('name'), cell: ({ vnet }) => vnet },
                { title: t('alias'), cell: ({ alias }) => alias, minor: true },
                { title: t('zone'), cell: ({ zone }) => zone },
                { title: t('tag'), cell: ({ tag }) => tag, minor: true },
                {
                    title: t('subnets'),
                    cell: ({ vnet, state }) => state !== 'deleted' && <SubnetsLink vnet={vnet} />,
                },
            ]}
            empty={t('noVnets')}
            form={(vnet) => vnetForm(sdn, zones, vnet)}
            actions={actionsOf(sdn)}
        />
    );
}
