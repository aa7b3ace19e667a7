// The tabs of /node/NODE.
import type { ComponentType } from 'preact';
import { may, mayAnywhere, seesBackupStores, seesNodes } from '../../app/rights';
import { lazy } from '../../ui/lazy';
import { t } from '../../texts/places';

export interface NodeTab {
    name: string;
    title: () => string;
    view: ComponentType<{ node: string }>;
    /** Lists the tab only for users with this privilege on the node. */
    needs?: string;
    /** The tab that stands for this one in the first row. */
    under?: string;
    /** Lists the tab only for users who pass this test. */
    allows?: () => boolean;
}

/** The tabs that the user may see. */
export function tabsOfNode(node: string): NodeTab[] {
    return nodeTabs.filter(({ needs, allows }) =>
        needs ? may(`/nodes/${node}`, needs) : (allows?.() ?? true),
    );
}

// prettier-ignore
export const nodeTabs: NodeTab[] = [
    { name: 'summary', title: () => t('summary'), view: lazy(() => import('./node-summary')) },
    { name: 'shell', title: () => t('shell'), view: lazy(() => import('./node-shell')), needs: 'Sys.Console' },

    // Tabs for the configuration
    { name: 'network', title: () => t('network'), view: lazy(() => import('./node-network')), allows: () => seesNodes() || mayAnywhere('SDN.') },
    { name: 'firewall', title: () => t('firewall'), view: lazy(() => import('./node-firewall')), needs: 'Sys.Audit' },
    { name: 'disks', title: () => t('disks'), view: lazy(() => import('./node-disks')), needs: 'Sys.Audit' },
    { name: 'system', title: () => t('system'), view: lazy(() => import('./node-system')), needs: 'Sys.Audit' },
    { name: 'services', title: () => t('services'), view: lazy(() => import('./node-services')), needs: 'Sys.Audit', under: 'system' },
    { name: 'journal', title: () => t('journal'), view: lazy(() => import('./node-journal')), needs: 'Sys.Syslog', under: 'system' },
    { name: 'updates', title: () => t('updates'), view: lazy(() => import('./node-updates')), needs: 'Sys.Modify', under: 'system' },
    { name: 'repositories', title: () => t('repositories'), view: lazy(() => import('./node-repositories')), needs: 'Sys.Audit', under: 'system' },
    { name: 'certificates', title: () => t('certificates'), view: lazy(() => import('./node-certificates')), needs: 'Sys.Audit', under: 'system' },
    { name: 'backup-stores', title: () => t('backupStores'), view: lazy(() => import('./node-backup-stores')), allows: seesBackupStores },
    { name: 'replication', title: () => t('replication'), view: lazy(() => import('./node-replication')), allows: () => seesNodes() || mayAnywhere('VM.Replicate') },
    { name: 'tasks', title: () => t('tasks'), view: lazy(() => import('./node-tasks')) },
    { name: 'changes', title: () => t('changes'), view: lazy(() => import('./node-changes')), needs: 'Sys.Audit' },
];
