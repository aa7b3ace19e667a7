// The permissions on one guest.
import { Permissions } from '../access/access-permissions';
import type { GuestProps } from './guest-tabs';

export default function GuestPermissions({ guest }: GuestProps) {
    return <Permissions path={`/vms/${guest.vmid}`} />;
}
