// The console of a guest.
import { ConsolePlace } from './console-place';
import type { GuestProps } from './guest-tabs';

export default function GuestConsole({ guest: { node, type, vmid } }: GuestProps) {
    return <ConsolePlace node={node} type={type} vmid={vmid} />;
}
