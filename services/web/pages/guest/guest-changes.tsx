// The changes of a guest.
import ChangesTab from '../activity/changes-list';
import type { GuestProps } from './guest-tabs';
import { HistoryTabs } from './guest-tasks';

export default function GuestChanges({ guest }: GuestProps) {
    return (
        <>
            <HistoryTabs guest={guest} current="changes" />
            <ChangesTab object={`guest/${guest.vmid}`} />
        </>
    );
}
