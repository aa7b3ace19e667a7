// The places that need methods which Proxmox VE lacks.
import { matchRoute } from './route';

const OWN_PLACES = [
    '/access/audit',
    '/access/event-keys',
    '/backup-jobs/runs',
    '/backup-jobs/tests',
    '/backup-stores/:tab?',
    '/backups',
    '/bin',
    '/ceph/:tab?',
    '/changes',
    '/create/:kind',
    '/desktop-pools',
    '/firewall/changes',
    '/firewall/explain',
    '/fleets/:fleet?/:tab?',
    '/ha/fencing',
    '/kubernetes/:name?',
    '/node/:node/backup-stores',
    '/nodes/associates',
    '/nodes/check',
    '/nodes/proof',
    '/notifications/deliveries',
    '/pools/:pool/limits',
    '/settings/images',
    '/:kind/:name/changes',
];

export function isOnlyInAtoll(address: string): boolean {
    return OWN_PLACES.some((pattern) => matchRoute(pattern, address.split('?')[0]));
}
