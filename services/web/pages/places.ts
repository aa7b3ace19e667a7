// The table of places. The first match wins.
import type { ComponentType } from 'preact';
import { seesNodes } from '../app/rights';
import type { RouteParams } from '../core/route';
import type { Method } from '../gen/api';
import { lazy } from '../ui/lazy';
import { t } from '../texts/places';

export interface PlaceProps {
    params: RouteParams;
}

export interface Place {
    /** See matchRoute(). */
    path: string;
    view: ComponentType<PlaceProps>;
    /** The name in the search and among the tabs. Such a place must have only optional parameters. */
    title?: () => string;
    /** The place is a tab of the datacenter. The frame then draws the head and the tabs. */
    tab?: boolean;
    /** The name of the tab, if it stands for more than its own place. */
    tabTitle?: () => string;
    /** The tab has so many views that it draws a head and tabs of its own. */
    hasHead?: boolean;
    /** The address of the tab that stands for this one in the first row. */
    under?: string;
    /** Lists the place only for users who may call one of these methods. */
    needs?: Method[];
    /** Lists the place only for users who pass this test. */
    allows?: () => boolean;
}

/** The address of a place, without its optional parameters. */
export function addressOf(place: Place): string {
    return place.path.replace(/\/:.*/, '');
}

const OF_NETWORKS: Method[] = [
    'GET /nodes/{node}/status',
    'GET /cluster/sdn/zones',
    'GET /cluster/sdn/vnets/{vnet}',
    'GET /cluster/sdn/fabrics/all',
    'GET /cluster/sdn/controllers',
];
const OF_ACCESS: Method[] = ['GET /access/users/{userid}', 'GET /access/groups/{groupid}', 'GET /access/acl'];
const OF_MAPPINGS: Method[] = [
    'GET /cluster/mapping/pci/{id}',
    'GET /cluster/mapping/usb/{id}',
    'GET /cluster/mapping/dir/{id}',
    'GET /cluster/qemu/custom-cpu-models/{cputype}',
];

// prettier-ignore
export const places: Place[] = [
    { path: '/', view: lazy(() => import('./home/home')), title: () => t('summary'), tab: true },
    { path: '/guests', view: lazy(() => import('./guests/guests')), title: () => t('guests'), tab: true },
    { path: '/nodes/:tab?', view: lazy(() => import('./node/nodes')), title: () => t('nodes'), tabTitle: () => t('nodesAndHa'), tab: true, allows: seesNodes },
    // Further tabs of the datacenter
    { path: '/storage', view: lazy(() => import('./storage/storages')), title: () => t('storage'), tab: true, needs: ['GET /nodes/{node}/storage/{storage}/status', 'GET /storage/{storage}'] },
    { path: '/ceph/:tab?', view: lazy(() => import('./ceph/ceph')), title: () => 'Ceph', tab: true, hasHead: true, under: '/storage', needs: ['GET /cluster/ceph/overview'] },
    { path: '/network/:tab?', view: lazy(() => import('./network/network')), title: () => t('network'), tab: true, needs: OF_NETWORKS },
    { path: '/firewall/:tab?', view: lazy(() => import('./firewall/firewall')), title: () => t('firewall'), tab: true, needs: ['GET /cluster/firewall/rules', 'GET /nodes/{node}/firewall/rules', 'GET /cluster/sdn/vnets/{vnet}'] },
    { path: '/backup-jobs/:tab?', view: lazy(() => import('./backup/backup-jobs')), title: () => t('backupJobs'), tab: true, needs: ['GET /cluster/backup'] },
    { path: '/backups', view: lazy(() => import('./backup/all-backups')), title: () => t('backups'), tab: true, under: '/backup-jobs', needs: ['GET /cluster/backup-info/guests'] },
    { path: '/backup-stores/:tab?', view: lazy(() => import('./backup/backup-stores')), title: () => t('backupStores'), tab: true, under: '/backup-jobs', needs: ['GET /nodes/{node}/backup-stores/{store}'] },
    { path: '/pools', view: lazy(() => import('./access/pools')), title: () => t('pools'), tab: true, under: '/guests', needs: ['GET /pools/{poolid}', 'POST /pools'] },
    { path: '/bin', view: lazy(() => import('./guests/guests-bin')), title: () => t('bin'), tab: true, under: '/guests', needs: ['GET /cluster/bin'] },
    { path: '/fleets', view: lazy(() => import('./fleet/fleets')), title: () => t('fleets'), tab: true, under: '/guests', needs: ['GET /cluster/fleets/{fleet}'] },
    { path: '/desktop-pools', view: lazy(() => import('./fleet/desktop-pools')), title: () => t('desktopPools'), tab: true, under: '/guests', needs: ['GET /cluster/fleets/{fleet}'] },
    { path: '/kubernetes', view: lazy(() => import('./fleet/kubernetes')), title: () => 'Kubernetes', tab: true, under: '/guests', needs: ['GET /cluster/kubernetes/{name}'] },
    { path: '/ha/:tab?', view: lazy(() => import('./ha/ha')), title: () => t('ha'), tab: true, under: '/nodes', needs: ['GET /cluster/ha/status/current'] },
    { path: '/replication', view: lazy(() => import('./backup/replication')), title: () => t('replication'), tab: true, under: '/backup-jobs', needs: ['POST /cluster/replication'] },
    { path: '/recovery', view: lazy(() => import('./site/recovery')), title: () => t('recovery'), tab: true, under: '/backup-jobs', needs: ['GET /cluster/recovery'] },
    { path: '/sites', view: lazy(() => import('./site/sites')), title: () => t('sites'), needs: ['GET /cluster/status', 'GET /sites/{site}'] },
    { path: '/sites/updates', view: lazy(() => import('./site/sites-updates')), title: () => t('siteUpdates'), needs: ['GET /cluster/status', 'GET /sites/{site}'] },
    { path: '/tasks', view: lazy(() => import('./activity/tasks')), title: () => t('tasks'), tabTitle: () => t('activity'), tab: true },
    { path: '/changes', view: lazy(() => import('./activity/changes')), title: () => t('changes'), tab: true, under: '/tasks', needs: ['GET /cluster/changes'] },
    { path: '/access/audit', view: lazy(() => import('./activity/audit-log')), title: () => t('audit'), tab: true, under: '/tasks', needs: ['GET /access/audit'] },
    { path: '/log', view: lazy(() => import('./activity/cluster-log')), title: () => t('log'), tab: true, under: '/tasks', allows: seesNodes },
    { path: '/notifications/deliveries', view: lazy(() => import('./activity/deliveries')), title: () => t('deliveries'), tab: true, under: '/tasks', needs: ['GET /nodes/{node}/notifications'] },
    { path: '/access/event-keys', view: lazy(() => import('./cluster/event-keys')), title: () => t('eventKeys'), tab: true, under: '/settings', needs: ['GET /cluster/events/keys'] },
    { path: '/access/:tab?', view: lazy(() => import('./access/access')), title: () => t('access'), tab: true, needs: OF_ACCESS },
    { path: '/mappings/:tab?', view: lazy(() => import('./cluster/mappings')), title: () => t('mappings'), tab: true, under: '/nodes', needs: OF_MAPPINGS },
    { path: '/settings', view: lazy(() => import('./cluster/cluster-options')), title: () => t('settings'), tab: true, needs: ['GET /cluster/status', 'PUT /cluster/options'] },
    { path: '/settings/metrics', view: lazy(() => import('./cluster/metric-servers')), title: () => t('metrics'), tab: true, under: '/settings', needs: ['GET /cluster/metrics/server'] },
    { path: '/settings/acme/:tab?', view: lazy(() => import('./cluster/acme')), title: () => 'ACME', tab: true, under: '/settings', needs: ['GET /cluster/acme/plugins'] },
    { path: '/notifications/:tab?', view: lazy(() => import('./cluster/notifications')), title: () => t('notifications'), tab: true, under: '/settings', needs: ['GET /cluster/notifications/targets'] },
    { path: '/settings/images', view: lazy(() => import('./create/image-sources')), title: () => t('imageSources'), tab: true, under: '/settings', needs: ['GET /cluster/image-sources'] },

    // Guests and storages
    { path: '/guest/:vmid/:tab?', view: lazy(() => import('./guest/guest')) },
    { path: '/create/vm', view: lazy(() => import('./create/create')), title: () => t('createVm'), needs: ['POST /nodes/{node}/launch/qemu'] },
    { path: '/create/ct', view: lazy(() => import('./create/create-container')), title: () => t('createCt'), needs: ['POST /nodes/{node}/launch/lxc'] },
    { path: '/create/compose', view: lazy(() => import('./create/create-compose')), title: () => t('createCompose'), needs: ['POST /nodes/{node}/launch/lxc'] },
    { path: '/create/import', view: lazy(() => import('./import/import')), title: () => t('importMachines'), needs: ['POST /nodes/{node}/qemu'] },
    { path: '/create/pve', view: lazy(() => import('./import/pve')), title: () => t('importPve'), needs: ['POST /cluster/import/pve'] },
    { path: '/pools/:pool/:tab?', view: lazy(() => import('./access/pool')) },
    { path: '/storage/:storage/:tab?', view: lazy(() => import('./storage/storage')) },

    // Fleets
    { path: '/fleets/:fleet/:tab?', view: lazy(() => import('./fleet/fleet')) },
    { path: '/desktops/:fleet', view: lazy(() => import('./fleet/desktop')) },
    { path: '/kubernetes-versions', view: lazy(() => import('./fleet/kubernetes-versions')) },
    { path: '/kubernetes/:name', view: lazy(() => import('./fleet/kubernetes-cluster')) },

    // Recovery plans
    { path: '/create/plan', view: lazy(() => import('./site/recovery-form')) },
    { path: '/recovery/:plan/edit', view: lazy(() => import('./site/recovery-form')) },
    { path: '/recovery/:plan', view: lazy(() => import('./site/recovery-plan')) },

    // Nodes, tasks and the user
    { path: '/node/:node/:tab?', view: lazy(() => import('./node/node')) },
    { path: '/task/:upid', view: lazy(() => import('./activity/task')) },
    { path: '/me/:tab?', view: lazy(() => import('./access/me')), title: () => t('me') },
    { path: '/keys', view: lazy(() => import('./access/keys')), title: () => t('keys') },
    { path: '/more', view: lazy(() => import('./home/more')) },
];
