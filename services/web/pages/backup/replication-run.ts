// Runs a replication job now, and waits for the end of that run.
import { call } from '../../app/api';
import { nodeNames } from '../../forms/choices';
import { t } from '../../texts/replication';

const POLL_MS = 1000;
const MAX_IDLE_POLLS = 120;

/** Throws if the run fails. */
export async function replicateNow(job: { node: string; id: string }): Promise<void> {
    const read = () => call('GET /nodes/{node}/replication/{id}/status', job);
    const before = await read();
    await call('POST /nodes/{node}/replication/{id}/schedule_now', job);
    for (let idlePolls = 0; idlePolls < MAX_IDLE_POLLS;) {
        await new Promise((resolve) => setTimeout(resolve, POLL_MS));
        const { state, last_try: began, fail_count: failures, error } = await read();
        if (state === 'running') continue;
        if (began === before.last_try && failures === before.fail_count) idlePolls++;
        else if (error) throw new Error(error);
        else return;
    }
    throw new Error(t('notStarted'));
}

/** The number is that of the target among the nodes, so the jobs of a guest get different ids. */
export function proposeJobId(vmid: string, target: string): string {
    return `${vmid}-${Math.max(0, nodeNames().indexOf(target))}`;
}
