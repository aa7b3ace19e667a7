// The addresses that the IPAMs have assigned. A change takes effect at once.
import { request } from '../../app/api';
import { findGuest } from '../../app/resources';
import { may } from '../../app/rights';
import { query } from '../../app/router';
import { isOn, toValues, type Values } from '../../core/schema';
import { BUILT_IN_IPAM, freeAddress, ipamOf, type Sdn } from '../../core/network/sdn';
import { useFresh, type Row } from '../../forms/data';
import { Section } from '../../forms/section';
import type { FormSpec } from '../../forms/use-form';
import type { Column } from '../../ui/parts';
import { ResourceLink } from '../../ui/usage';
import { addressTexts, t } from '../../texts/addresses';
import { t as network } from '../../texts/network';
import { SDN, readServerNames, useSdn, zoneOf } from './network-data';

const API = `${SDN}/vnets/{vnet}/ips`;

/** A user may see addresses without seeing their IPAM. */
async function readAddresses(sdn: Sdn): Promise<Values[]> {
    const ipams = new Set([
        BUILT_IN_IPAM,
        ...(await readServerNames('ipams')),
        ...sdn.zones.flatMap(({ ipam, state }) => (ipam && !state ? ipam : [])),
    ]);
    const lists = await Promise.all(
        [...ipams].map((ipam) => request<Row[]>(`GET ${SDN}/ipams/{ipam}/status`, { ipam })),
    );
    return lists.flat().map((row) => toValues({ ...row, key: `${row.vnet} ${row.ip}` }));
}

function Holder({ gateway, vmid, hostname }: Values) {
    const guest = vmid ? findGuest(vmid) : undefined;
    if (guest) return <ResourceLink resource={guest} />;
    if (vmid) return <>{hostname ? `${hostname} (${vmid})` : vmid}</>;
    return <span class="muted">{isOn(gateway) ? network('gateway') : t('reserved')}</span>;
}

/** Returns the applied vnets that have addresses to give, and on which the user may reserve one. */
function managedVnets(sdn: Sdn): Values[] {
    const withSubnet = new Set(sdn.subnets.filter(({ state }) => state !== 'new').map(({ vnet }) => vnet));
    const hasIpam = (zone: Values) => !zone.type || ipamOf(zone);
    return sdn.vnets.filter(
        (vnet) => withSubnet.has(vnet.vnet) && hasIpam(zoneOf(sdn, vnet)) && may(`POST ${API}`, vnet),
    );
}

function reserveForm(sdn: Sdn, addresses: Values[]): Partial<FormSpec> {
    const vnets = managedVnets(sdn);
    const propose = ({ vnet = vnets[0]?.vnet ?? '' }: Values) => {
        const subnets = sdn.subnets.filter((subnet) => subnet.vnet === vnet);
        const used = [
            ...addresses.filter((row) => row.vnet === vnet).map(({ ip }) => ip),
            ...subnets.map(({ gateway }) => gateway),
        ];
        const ip = subnets.map(({ cidr }) => freeAddress(cidr, used)).find(Boolean) ?? '';
        return { vnet, zone: vnets.find((other) => other.vnet === vnet)?.zone ?? '', ip };
    };
    const cure = { label: network('private'), href: '/network?action=private' };
    return {
        ...addressTexts(),
        title: t('reserveAddress'),
        verb: t('reserve'),
        first: ['vnet', 'ip', 'mac'],
        hide: ['zone'],
        initial: propose,
        choices: {
            vnet: vnets.map(({ vnet, alias }) => ({
                value: vnet,
                label: alias ? `${vnet} (${alias})` : vnet,
            })),
        },
        notes: () => [vnets.length === 0 && { text: t('noManagedVnet'), cure, blocks: true }],
    };
}

/** The method finds the entry by its MAC address. */
function changeForm({ zone, vnet, ip, mac, vmid, gateway }: Values): Partial<FormSpec> | false {
    if (!mac || isOn(gateway)) return false;
    return {
        ...addressTexts(),
        fixed: { zone, vnet, mac, ...(vmid && { vmid }) },
        only: ['ip'],
        initial: { ip },
        reread: undefined,
        notes: () => [Boolean(vmid) && { text: t('takesEffectLater'), tone: 'info' }],
    };
}

function releaseQuestion({ zone, vnet, ip, mac, vmid, gateway }: Values) {
    if (isOn(gateway)) return false;
    return {
        title: t('releaseQuestion', { ip }),
        verb: t('release'),
        text: vmid ? t('guestKeepsAddress', { vmid }) : undefined,
        lost: [t('reservation')],
        call: () => request(`DELETE ${API}`, { zone, vnet, ip, ...(mac && { mac }) }),
    };
}

/** An address has a state only while a server lags behind. */
function Address({ ip, state }: Values) {
    return (
        <>
            <span class="net-word">{ip}</span> {state && <small class="warn">{t.known(state)}</small>}
        </>
    );
}

export function Addresses() {
    const sdn = useSdn();
    const read = () => readAddresses(sdn);
    const isAdding = query.value.has('add');
    const known = useFresh(String(isAdding), async () => (isAdding ? read() : [])).data ?? [];
    const columns: Column<Values>[] = [
        { title: network('address'), cell: (row) => <Address {...row} /> },
        { title: t('holder'), cell: (row) => <Holder {...row} /> },
        { title: network('vnet'), cell: ({ vnet }) => vnet },
        { title: network('subnet'), cell: ({ subnet }) => subnet, minor: true },
        { title: network('mac'), cell: ({ mac }) => mac, minor: true },
    ];
    return (
        <Section
            thing="address"
            title={network('addresses')}
            api={API}
            item={API}
            id="key"
            read={read}
            nameOf={({ ip }) => String(ip)}
            columns={columns as Column<Row>[]}
            facts={({ zone, vnet }) => ({ zone, vnet })}
            empty={t('noAddresses')}
            add={reserveForm(sdn, known)}
            edit={(row) => changeForm(row as Values)}
            remove={(row) => releaseQuestion(row as Values)}
        />
    );
}
