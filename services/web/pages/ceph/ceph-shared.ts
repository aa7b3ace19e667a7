// What the views of Ceph share.
import { may } from '../../app/rights';
import { resourcesOf } from '../../app/resources';
import type { Api } from '../../gen/api';

export const CEPH = '/nodes/{node}/ceph';
export const LIVE_MS = 2000;

export type Overview = Api['GET /cluster/ceph/overview']['out'];

/** Each node answers for the whole of Ceph. */
export function anyNode(): string {
    const nodes = resourcesOf('node');
    return (nodes.find(({ status }) => status === 'online') ?? nodes[0])?.node ?? 'localhost';
}

export const mayEditStorages = () => may('POST /storage');
