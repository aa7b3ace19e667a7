// The subnets of one vnet, with their gateway, SNAT and DHCP ranges.
import { isOn, type Values } from '../../core/schema';
import { isRouted, itemsOf, proposeAddresses } from '../../core/network/sdn';
import type { FormSpec } from '../../forms/use-form';
import { t as common } from '../../texts/common';
import { t } from '../../texts/network';
import { subnetTexts } from '../../texts/network-inputs';
import { SDN, useSdn, zoneOf } from './network-data';
import { PendingSection } from './network-section';

function subnetForm(zone: Values, vnet: Values, subnet?: Values): Partial<FormSpec> {
    const editZone = { label: t('editZone'), href: `/network/zones?edit=${zone.zone}` };
    const propose = ({ subnet: cidr = '' }: Values) => {
        const { gateway = '', range = '' } = proposeAddresses(cidr) ?? {};
        return { gateway: isRouted(zone) ? gateway : '', 'dhcp-range': zone.dhcp ? range : '' };
    };
    return {
        ...subnetTexts(),
        first: ['subnet', 'gateway', 'snat', 'dhcp-range'],
        hide: ['type'],
        initial: subnet ? undefined : propose,
        absent: () => [
            ...(zone.type && !isRouted(zone) && !isOn(subnet?.snat) ? ['snat'] : []),
            ...(zone.dnszone ? [] : ['dnszoneprefix']),
        ],
        notes: (values, set) => {
            const gateway = proposeAddresses(values.cidr ?? values.subnet ?? '')?.gateway;
            const cure = gateway
                ? { label: t('useGateway', { gateway }), run: () => set('gateway', gateway) }
                : undefined;
            const hasRange = Boolean(values['dhcp-range']);
            return [
                isOn(vnet.vlanaware) && {
                    text: t('awareHasNoSubnet'),
                    cure: { label: t('editVnet'), href: `/network/vnets?edit=${vnet.vnet}` },
                    blocks: true,
                },
                isOn(values.snat) && !values.gateway && { text: t('snatNeedsGateway'), cure, blocks: true },
                isOn(values.snat) &&
                    zone.type === 'evpn' &&
                    !zone.exitnodes && { text: t('snatNeedsExit'), cure: editZone },
                hasRange &&
                    (zone.type === 'simple' || isOn(zone['local-gateway'])) &&
                    !zone.dhcp && { text: t('zoneLacksDhcp'), tone: 'info', cure: editZone },
            ];
        },
    };
}

function describeRanges(subnet: Values): string {
    return itemsOf(subnet['dhcp-range'])
        .map((range) => `${range['start-address']} – ${range['end-address']}`)
        .join(', ');
}

export function Subnets({ vnet }: { vnet: Values }) {
    const zone = zoneOf(useSdn(), vnet);
    return (
        <PendingSection
            thing="subnet"
            kind="subnets"
            title={t('subnetsOf', vnet)}
            back={{ href: '/network/vnets', label: t('vnets') }}
            addTitle={t('newSubnet')}
            api={`${SDN}/vnets/{vnet}/subnets`}
            item={`${SDN}/vnets/{vnet}/subnets/{subnet}`}
            params={{ vnet: vnet.vnet }}
            zone={vnet.zone}
            filter={(subnet) => subnet.vnet === vnet.vnet}
            columns={[
                { title: t('subnet'), cell: ({ cidr }) => cidr },
                { title: t('gateway'), cell: ({ gateway }) => gateway },
                { title: 'SNAT', cell: ({ snat }) => common(isOn(snat) ? 'yes' : 'no'), minor: true },
                { title: t('ranges'), cell: describeRanges, minor: true },
            ]}
            empty={t('noSubnets')}
            form={(subnet) => subnetForm(zone, vnet, subnet)}
        />
    );
}
