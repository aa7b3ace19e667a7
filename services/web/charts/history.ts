// The history of a node, guest or storage. The page loads it, and with it uPlot, on first use.
import { lazy } from '../ui/lazy';

export const History = lazy(() => import('./history-view'));
