// Draws the network: nodes are columns, and each bridge or vnet is a rail with its uplinks and guests.
import { useState } from 'preact/hooks';
import { describeError } from '../../app/api';
import { findGuest, store } from '../../app/resources';
import { portsOf } from '../../core/network/interfaces';
import { placeOf } from '../../core/resource';
import { isOn, type Values } from '../../core/schema';
import { hasNode, isTunnel } from '../../core/network/sdn';
import type { Band, Plug, Rail, Stop } from '../../core/network/topology';
import { Icon, StateIcon } from '../../ui/icon';
import { t as common } from '../../texts/common';
import { t } from '../../texts/network';
import type { LiveNode } from './network-live';
import { ChangeMark } from './network-section';
import { Status } from './network-state';
import { describeCarrier } from './network-zones';

const PLUGS_SHOWN = 8;

function Uplink({ entry }: { entry: Values }) {
    const isUp = isOn(entry.active);
    const ports = entry.type === 'vlan' ? [] : portsOf(entry);
    return (
        <span class="net-chip net-uplink">
            <Icon name={isUp ? 'plug' : 'warning'} tone={isUp ? 'ok' : 'bad'} />
            {entry.iface}
            {ports.length > 0 && <span class="muted">{ports.join(' + ')}</span>}
            {!isUp && <span class="bad">{t('down')}</span>}
        </span>
    );
}

function GuestChip({ plug }: { plug: Plug }) {
    const guest = findGuest(plug.vmid);
    if (!guest) return null;
    return (
        <a
            class="net-chip net-guest"
            href={placeOf(guest)}
            title={`${guest.vmid} · ${plug.name} · ${common.known(guest.status)}`}
        >
            <StateIcon resource={guest} />
            <span class="ellipsis">{guest.name}</span>
            {plug.tag && <span class="muted">{`VLAN ${plug.tag}`}</span>}
        </a>
    );
}

function StopView({ stop: { bridge, uplinks, plugs } }: { stop: Stop }) {
    const [limit, setLimit] = useState(PLUGS_SHOWN);
    return (
        <>
            <div class="net-line">
                {uplinks.map((entry) => (
                    <Uplink key={entry.iface} entry={entry} />
                ))}
                {bridge?.cidr && <span class="net-chip">{bridge.cidr}</span>}
                {bridge && !isOn(bridge.active) && <span class="net-chip bad">{t('down')}</span>}
            </div>
            <div class="net-plugs">
                {plugs.slice(0, limit).map((plug) => (
                    <GuestChip key={`${plug.vmid} ${plug.name}`} plug={plug} />
                ))}
                {plugs.length > limit && (
                    <button type="button" class="link" onClick={() => setLimit(Infinity)}>
                        {t('andMore', { count: plugs.length - limit })}
                    </button>
                )}
            </div>
        </>
    );
}

/** A rail that does not leave its node is drawn with gaps, a tunnel with dashes, and one of a hidden zone in grey. */
function styleOf(zone: Values | undefined, stop: Stop): string {
    if (zone && !zone.type) return 'net-unknown';
    if (zone ? zone.type === 'simple' : stop.uplinks.length === 0) return 'net-local';
    return isTunnel(zone) ? 'net-tunnel' : '';
}

const stateAt = ({ zones }: LiveNode, zone?: Values) => zones.find((other) => other.zone === zone?.zone);

function RailRow({ zone, nodes, rail }: { zone?: Values; nodes: LiveNode[]; rail: Rail }) {
    const { name, vnet, subnets, stops } = rail;
    const toneAt = (index: number) => (stateAt(nodes[index], zone)?.status === 'error' ? 'net-failed' : '');
    const details = [
        vnet?.alias,
        vnet?.tag && `${zone?.type ? (isTunnel(zone) ? 'VXLAN' : 'VLAN') : t('tag')} ${vnet.tag}`,
        ...subnets.map(({ cidr }) => cidr),
    ];
    return (
        <tr class={vnet?.state === 'new' ? 'net-rail net-planned' : 'net-rail'}>
            <th scope="row">
                {vnet ? <a href={`/network/vnets?vnet=${name}`}>{name}</a> : <b>{name}</b>}{' '}
                <ChangeMark state={vnet?.state} />
                {details.filter(Boolean).map((text) => (
                    <small>{text}</small>
                ))}
            </th>
            {stops.map((stop, index) => (
                <td class={stop && `${styleOf(zone, stop)} ${toneAt(index)}`}>
                    {stop && <StopView stop={stop} />}
                </td>
            ))}
        </tr>
    );
}

function ZoneState({ zone, facts }: { zone: Values; facts: LiveNode }) {
    const found = stateAt(facts, zone);
    if (found) return <Status status={found.status} message={found.statusmsg} />;
    return (
        <span class="muted">
            {hasNode(zone, facts.node) ? zone.state === 'new' && t('notApplied') : t('notOnNode')}
        </span>
    );
}

function BandRows({ band: { zone, carriers, rails }, nodes }: { band: Band; nodes: LiveNode[] }) {
    return (
        <tbody>
            <tr class="net-band">
                <th scope="row">
                    {zone ? (
                        <a href={`/network/zones?q=${zone.zone}`}>{t('zonesOne', { name: zone.zone })}</a>
                    ) : (
                        <b>{t('bridges')}</b>
                    )}{' '}
                    <ChangeMark state={zone?.state} />
                    {zone?.type && <small>{`${t.known(zone.type)} · ${describeCarrier(zone)}`}</small>}
                </th>
                {nodes.map((facts, index) => (
                    <td>
                        {zone && (
                            <div class="net-carriers">
                                <ZoneState zone={zone} facts={facts} />
                                {carriers[index].map((entry) => (
                                    <Uplink key={entry.iface} entry={entry} />
                                ))}
                            </div>
                        )}
                    </td>
                ))}
            </tr>
            {rails.map((rail) => (
                <RailRow key={rail.name} zone={zone} nodes={nodes} rail={rail} />
            ))}
        </tbody>
    );
}

function NodeHead({ facts: { node, error } }: { facts: LiveNode }) {
    const resource = store.get(`node/${node}`);
    return (
        <th scope="col">
            <a class="name" href={`/node/${node}/network`}>
                {resource && <StateIcon resource={resource} />}
                {node}
            </a>
            {resource?.status !== 'online' && (
                <small class="bad">{common.known(resource?.status ?? 'unknown')}</small>
            )}
            {error !== undefined && <small class="bad">{describeError(error)}</small>}
        </th>
    );
}

export function Drawing({ bands, nodes }: { bands: Band[]; nodes: LiveNode[] }) {
    return (
        <div class="net-drawing" role="group" aria-label={t('drawing')} tabIndex={0}>
            <table style={{ '--nodes': nodes.length }}>
                <thead>
                    <tr>
                        <td />
                        {nodes.map((facts) => (
                            <NodeHead key={facts.node} facts={facts} />
                        ))}
                    </tr>
                </thead>
                {bands.map((band) => (
                    <BandRows key={band.zone?.zone} band={band} nodes={nodes} />
                ))}
            </table>
        </div>
    );
}

export function Legend() {
    return (
        <ul class="net-legend">
            <li>
                <span class="net-line" />
                {t('legendWire')}
            </li>
            <li class="net-tunnel">
                <span class="net-line" />
                {t('legendTunnel')}
            </li>
            <li class="net-local">
                <span class="net-line" />
                {t('legendLocal')}
            </li>
        </ul>
    );
}
