// The list of Kubernetes clusters.
import { call } from '../../app/api';
import { may } from '../../app/rights';
import { go } from '../../app/router';
import { POLL_MS } from '../../core/fleet';
import type { Row } from '../../forms/data';
import { Section } from '../../forms/section';
import { t as common } from '../../texts/common';
import { t as fleets } from '../../texts/fleets';
import { t } from '../../texts/kubernetes';
import type { Column } from '../../ui/parts';
import { State } from './fleet-parts';
import {
    addGroups,
    clusterVerbs,
    deletionOfCluster,
    useNewClusterForm,
    type Cluster,
} from './kubernetes-forms';

/** The user may not see all groups, but `ready` counts their nodes. */
export function wantedNodes({ groups, ready = 0, 'control-nodes': controls = 0 }: Cluster): number {
    return Math.max(
        ready,
        [...groups.values()].reduce((sum, count) => sum + count, controls),
    );
}

export const showReady = (row: Cluster) => fleets('outOf', { part: row.ready ?? 0, all: wantedNodes(row) });
export const showVersion = (row: Cluster) => [row.version, row['upgrade-to']].filter(Boolean).join(' → ');

function columns(): Column<Row>[] {
    const all: Column<Cluster>[] = [
        { title: common('name'), cell: ({ name }) => name },
        { title: t('health'), cell: ({ status, problem }) => <State status={status} detail={problem} /> },
        { title: t('readyNodes'), cell: showReady, minor: true },
        { title: fleets('version'), cell: showVersion, minor: true },
        { title: t('apiAddress'), cell: ({ address }) => address, minor: true },
    ];
    return all as Column<Row>[];
}

export default function Kubernetes() {
    return (
        <Section
            thing="kubernetes"
            title="Kubernetes"
            api="/cluster/kubernetes"
            id="name"
            read={() => call('GET /cluster/kubernetes', {}).then(addGroups)}
            everyMs={POLL_MS}
            columns={columns()}
            link={({ name }) => `/kubernetes/${name}`}
            empty={t('about')}

            add={useNewClusterForm()}
            edit={() => false}
            actions={clusterVerbs().map((verb) => ({
                ...verb,
                applies: ({ name }) => may(verb.method, { name }),
                run: ({ name }) => go(`/kubernetes/${name}?action=${verb.name}`),
            }))}
            remove={({ name }) => deletionOfCluster(String(name))}
        >
            <a class="btn" href="/kubernetes-versions">
                {t('versions')}
            </a>
        </Section>
    );
}
