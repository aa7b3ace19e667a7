// The output of a container's console.
import { useRef } from 'preact/hooks';
import { requestGuest } from '../../app/guest-calls';
import { useLoad } from '../../app/use-api';
import { identityKey, type Guest } from '../../core/resource';
import { Loaded } from '../../ui/parts';
import { Log } from '../activity/task-log';
import type { GuestProps } from './guest-tabs';

const SHOWN_LINES = 2000;
const FOLLOW_MS = 1000;

type Known = { text: string; cursor?: string };

async function readOn(guest: Guest, { text, cursor }: Known): Promise<Known> {
    const params = { lines: SHOWN_LINES, ...(cursor ? { cursor } : {}) };
    const part = await requestGuest<Required<Known>>(guest, 'GET', '/log', params);
    return { text: (text + part.text).split('\n').slice(-SHOWN_LINES).join('\n'), cursor: part.cursor };
}

function Output({ guest }: GuestProps) {
    const known = useRef<Known>({ text: '' });
    const read = async () => (known.current = await readOn(guest, known.current));
    return (
        <Loaded from={useLoad(guest.id, read, FOLLOW_MS)}>
            {({ text }) => <Log lines={[text]} skipped={0} />}
        </Loaded>
    );
}

export default function GuestLog({ guest }: GuestProps) {
    return (
        <div class="page">
            <Output key={`${identityKey(guest)} ${guest.node}`} guest={guest} />
        </div>
    );
}
