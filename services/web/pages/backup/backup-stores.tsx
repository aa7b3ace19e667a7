// The backup stores and the S3 endpoints, for one node at a time.
import { call } from '../../app/api';
import { go, query } from '../../app/router';
import { useLoad } from '../../app/use-api';
import { Skeleton } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { t } from '../../texts/backup-stores';
import { onlineNodes } from '../network/network-data';
import { Endpoints } from '../node/node-backup-s3';
import NodeBackupStores from '../node/node-backup-stores';
import type { PlaceProps } from '../places';
import { BackupTabs } from './backup-tabs';

const tabs = ['stores', 's3'] as const;
const COUNT_TIMEOUT_MS = 3000;

/** A node that does not answer has no count. */
function countStores(node: string): Promise<number | undefined> {
    const signal = AbortSignal.timeout(COUNT_TIMEOUT_MS);
    return call('GET /nodes/{node}/backup-stores', { node }, { signal }).then(
        ({ length }) => length,
        () => undefined,
    );
}

export default function BackupStores({ params: { tab = tabs[0] } }: PlaceProps) {
    const nodes = onlineNodes();
    const place = tab === 's3' ? '/backup-stores/s3' : '/backup-stores';
    const counts = useLoad(nodes.join(), () => Promise.all(nodes.map(countStores))).data;
    const node = query.value.get('node') ?? (counts && (nodes.find((_, at) => counts[at]) ?? nodes[0]));
    const View = tab === 's3' ? Endpoints : NodeBackupStores;
    if (node && query.value.has('store')) return <View node={node} />; // it has a row of its own
    return (
        <>
            <BackupTabs current={place} />
            {nodes.length > 1 && (
                <label class="check above-page">
                    {common('node')}
                    <select
                        name="of-node"
                        value={node}
                        onChange={(event) => go(`${place}?node=${event.currentTarget.value}`)}
                    >
                        {nodes.map((name, at) => (
                            <option key={name} value={name}>
                                {counts?.[at] ? t('nodeWithStores', { node: name, count: counts[at] }) : name}
                            </option>
                        ))}
                    </select>
                </label>
            )}
            {node ? <View key={node} node={node} /> : <Skeleton />}
        </>
    );
}
