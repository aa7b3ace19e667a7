// Takes a desktop, opens it, and gives it back.
import { useEffect, useRef, useState } from 'preact/hooks';
import { call } from '../../app/api';
import { refresh } from '../../app/live';
import { findGuest } from '../../app/resources';
import { loadPermissions } from '../../app/rights';
import { go } from '../../app/router';
import { isLocal } from '../../app/site';
import { saveSpiceFile } from '../../app/spice';
import type { Loading } from '../../app/use-api';
import { isUnderWay, POLL_MS, titleOf, type Desktop } from '../../core/fleet';
import { noteChange, runChange, useFresh } from '../../forms/data';
import { t } from '../../texts/desktops';
import { t as fleets } from '../../texts/fleets';
import { confirm } from '../../ui/dialog';
import { notify } from '../../ui/notices';
import { saveFile } from '../../ui/save';

const REPEAT_MS = 1000;
const ADDRESS_WAIT_MS = 90_000;

const pause = () => new Promise((resolve) => setTimeout(resolve, REPEAT_MS));

/** Another site sees only its token, so the user has no desktops there. Only a user with a pool polls often. */
export function useDesktops(): Loading<Desktop[]> {
    const [hasPools, setHasPools] = useState(false);
    const read = async () => (isLocal ? ((await call('GET /cluster/desktops', {})) as Desktop[]) : []);
    const loading = useFresh('desktops', read, hasPools ? POLL_MS : undefined);
    useEffect(() => setHasPools(Boolean(loading.data?.length)), [loading.data]);
    return loading;
}

async function open({ fleet, node, type, vmid }: Desktop, protocol?: string): Promise<void> {
    if (protocol === 'spice') {
        await saveSpiceFile(`/nodes/${node}/${type}/${vmid}`, fleet);
        notify(t('savedSpice'));
    } else if (protocol === 'rdp') {
        const text = await call('GET /cluster/desktops/{fleet}/rdp', { fleet });
        saveFile(new Blob([text], { type: 'application/x-rdp' }), `${fleet}.rdp`);
        notify(t('savedRdp'));
    } else {
        go(`/desktops/${fleet}`);
    }
}

/** A guest that has just started has no address yet. After the deadline, the server names the cause. */
async function waitForAddress({ vmid = 0 }: Desktop, signal: AbortSignal): Promise<void> {
    const deadline = Date.now() + ADDRESS_WAIT_MS;
    while (!findGuest(vmid)?.ip && !signal.aborted && Date.now() < deadline) await pause();
}

async function take(fleet: string, protocol: string | undefined, signal: AbortSignal): Promise<void> {
    const ask = () => call('POST /cluster/desktops/{fleet}/connect', { fleet }) as Promise<Desktop>;
    let desktop = await ask();
    noteChange();
    while (isUnderWay(desktop.status)) {
        await pause();
        if (signal.aborted) return;
        desktop = await ask();
    }
    if (desktop.status !== 'running')
        throw new Error(t('cannotConnect', { state: fleets.known(`state-${desktop.status}`) }));
    await Promise.all([loadPermissions(), refresh()]); // the user has just got the rights on this guest
    if (protocol === 'rdp') await waitForAddress(desktop, signal);
    if (!signal.aborted) await open(desktop, protocol);
}

function confirmReturn(desktop: Desktop): Promise<boolean> {
    const effect =
        desktop.mode === 'personal'
            ? { text: t('shutsDown'), kept: [t('savedFiles')] }
            : { text: t('isDeleted'), lost: [t('allFiles')] };
    return confirm({
        title: t('giveBackQuestion', { name: titleOf(desktop) }),
        verb: t('giveBack'),
        ...effect,
    });
}

export function useSession(desktop: Desktop) {
    const { fleet } = desktop;
    const [busy, setBusy] = useState(false);
    const [error, setError] = useState<unknown>();
    const attempt = useRef<{ control: AbortController; end: Promise<void> }>(undefined);
    useEffect(() => () => attempt.current?.control.abort(), []);
    const connect = (protocol = desktop.protocol) => {
        if (busy) return;
        const control = new AbortController();
        setBusy(true);
        setError(undefined);
        const end = take(fleet, protocol, control.signal)
            .catch(setError)
            .finally(() => setBusy(false));
        attempt.current = { control, end };
    };
    /** Resolves to true after a success. */
    const giveBack = async () => {
        if (!(await confirmReturn(desktop))) return false;
        // One more request to connect would take the next desktop.
        attempt.current?.control.abort();
        await attempt.current?.end;
        setError(undefined);
        const answer = call('POST /cluster/desktops/{fleet}/return', { fleet }).then(loadPermissions);
        return runChange(t('giveBack'), answer, undefined, t('givenBack'));
    };
    return { busy, error, connect, giveBack };
}
