// The tabs of /node/NODE.
import type { ComponentType } from 'preact';
import { may, seesNodes } from '../../app/rights';
import type { Method } from '../../gen/api';
import { lazy } from '../../ui/lazy';
import { t } from '../../texts/places';

export interface NodeTab {
    name: string;
    title: () => string;
    view: ComponentType<{ node: string }>;
    /** Lists the tab only for users who may call this method on the node. */
    needs?: Method;
    /** The tab that stands for this one in the first row. */
    under?: string;
    /** Lists the tab only for users who pass this test. */
    allows?: () => boolean;
}

/** The tabs that the user may see. */
export function tabsOfNode(node: string): NodeTab[] {
    return nodeTabs.filter(({ needs, allows }) => (needs ? may(needs, { node }) : (allows?.() ?? true)));
}

// prettier-ignore
export const nodeTabs: NodeTab[] = [
    { name: 'summary', title: () => t('summary'), view: lazy(() => import('./node-summary')) },
    { name: 'shell', title: () => t('shell'), view: lazy(() => import('./node-shell')), needs: 'POST /nodes/{node}/termproxy' },

    // Tabs for the configuration
    { name: 'network', title: () => t('network'), view: lazy(() => import('./node-network')), allows: () => seesNodes() || may('GET /cluster/sdn/vnets/{vnet}') },
    { name: 'firewall', title: () => t('firewall'), view: lazy(() => import('./node-firewall')), needs: 'GET /nodes/{node}/firewall/status' },
    { name: 'disks', title: () => t('disks'), view: lazy(() => import('./node-disks')), needs: 'GET /nodes/{node}/disks/list' },
    { name: 'system', title: () => t('system'), view: lazy(() => import('./node-system')), needs: 'GET /nodes/{node}/time' },
    { name: 'services', title: () => t('services'), view: lazy(() => import('./node-services')), needs: 'GET /nodes/{node}/services', under: 'system' },
    { name: 'journal', title: () => t('journal'), view: lazy(() => import('./node-journal')), needs: 'GET /nodes/{node}/journal', under: 'system' },
    { name: 'updates', title: () => t('updates'), view: lazy(() => import('./node-updates')), needs: 'GET /nodes/{node}/apt/update', under: 'system' },
    { name: 'repositories', title: () => t('repositories'), view: lazy(() => import('./node-repositories')), needs: 'GET /nodes/{node}/apt/repositories', under: 'system' },
    { name: 'certificates', title: () => t('certificates'), view: lazy(() => import('./node-certificates')), needs: 'GET /nodes/{node}/status', under: 'system' },
    { name: 'backup-stores', title: () => t('backupStores'), view: lazy(() => import('./node-backup-stores')), needs: 'GET /nodes/{node}/backup-stores/{store}' },
    { name: 'replication', title: () => t('replication'), view: lazy(() => import('./node-replication')), allows: () => seesNodes() || may('POST /cluster/replication') },
    { name: 'tasks', title: () => t('tasks'), view: lazy(() => import('./node-tasks')) },
    { name: 'changes', title: () => t('changes'), view: lazy(() => import('./node-changes')), needs: 'GET /cluster/changes' },
];
