// Shows resources and their load.
import { placeOf, reportsMemory, stateOf, type Resource } from '../core/resource';
import { share } from '../core/units';
import { t } from '../texts/common';
import { t as guests } from '../texts/guests';
import { formatBytes, formatNumber, formatPercent } from '../words/format';
import { StateIcon } from './icon';
import { Meter } from './parts';

export function ResourceLink({ resource }: { resource: Resource }) {
    return (
        <a class="name" href={placeOf(resource)} title={t.known(stateOf(resource))}>
            <StateIcon resource={resource} />
            <span class="ellipsis">{resource.name}</span>
        </a>
    );
}

export function CpuMeter({ resource }: { resource: Resource }) {
    if (resource.type === 'node' && !resource.maxcpu) return null; // the user may not see its figures
    return <Meter share={resource.cpu}>{formatPercent(resource.cpu, 1)}</Meter>;
}

export function BytesMeter({ used, total }: { used: number; total: number }) {
    // The API leaves out the figures that the user may not see.
    if (used === 0 && total === 0) return null;
    return (
        <Meter share={share(used, total)}>
            {formatBytes(used)}
            <span class="muted desktop">/ {formatBytes(total)}</span>
        </Meter>
    );
}

/** The memory of a running guest. A VM that does not report its use shows only its size. */
export function GuestMemory({ guest }: { guest: Resource }) {
    if (reportsMemory(guest)) return <BytesMeter used={guest.mem} total={guest.maxmem} />;
    return (
        <span title={guests('memoryOnNode', { size: formatBytes(guest.memhost ?? guest.mem) })}>
            {formatBytes(guest.maxmem)}
        </span>
    );
}

/** A large figure with a bar. Put several into an element of the class "gauges". */
export function Gauge({
    title,
    used,
    total,
    cores,
}: {
    title: string;
    used: number;
    total: number;
    cores?: boolean;
}) {
    const amounts = cores ? [formatNumber(used, 1), formatNumber(total)] : [used, total].map(formatBytes);
    return (
        <div class="gauge">
            <span class="muted">{title}</span>
            <span class="figure">{formatPercent(share(used, total))}</span>
            <Meter share={share(used, total)} />
            <span class="muted">{amounts.join(' / ')}</span>
        </div>
    );
}
