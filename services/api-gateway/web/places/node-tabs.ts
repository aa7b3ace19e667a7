// The tabs of /node/NODE.
import type { ComponentType } from 'preact';
import { lazy } from '../ui/lazy';
import { t } from '../words/places';

export interface NodeTab {
    name: string;
    title: () => string;
    view: ComponentType<{ node: string }>;
    /** Lists the tab only for users with this privilege on the node. */
    needs?: string;
}

// prettier-ignore
export const nodeTabs: NodeTab[] = [
    { name: 'summary', title: () => t('summary'), view: lazy(() => import('./node-summary')) },
    { name: 'shell', title: () => t('shell'), view: lazy(() => import('./node-shell')), needs: 'Sys.Console' },

    // Tabs for the configuration
    { name: 'network', title: () => t('network'), view: lazy(() => import('./node-network')) },
    { name: 'system', title: () => t('system'), view: lazy(() => import('./node-system')), needs: 'Sys.Audit' },
    { name: 'backup-stores', title: () => t('backupStores'), view: lazy(() => import('./node-backup-stores')) },
    { name: 'replication', title: () => t('replication'), view: lazy(() => import('./node-replication')) },
    { name: 'tasks', title: () => t('tasks'), view: lazy(() => import('./node-tasks')) },
];
