// The side panels of a guest's page. The address /guest/VMID?action=NAME opens one on any tab.
import type { ComponentType } from 'preact';
import { lazy } from '../../ui/lazy';
import type { GuestProps } from './guest-tabs';

// prettier-ignore
export const guestPanels = new Map<string, ComponentType<GuestProps>>([
    ['backup', lazy(() => import('./guest-backup-now'))],
    ['check', lazy(() => import('./guest-check'))],
    ['clone', lazy(() => import('./guest-clone'))],
    ['failover', lazy(() => import('./guest-failover'))],
    ['migrate', lazy(() => import('./guest-migrate'))],
    ['move', lazy(() => import('./guest-move'))],
    ['remote', lazy(() => import('./guest-remote'))],
    ['update', lazy(() => import('./guest-update'))],
]);
