// The desktop pools, for their administrators.
import { FleetList } from './fleets';

export default function DesktopPools() {
    return <FleetList type="desktop" />;
}
