// The head and the tabs of a guest.
import { busyGuests } from '../../app/busy-guests';
import { guestMenu } from '../../app/guest-actions';
import { findGuest } from '../../app/resources';
import { lacksOn, seesNodes } from '../../app/rights';
import { query } from '../../app/router';
import { currentSite } from '../../app/site';
import { findSite } from '../../app/sites';
import { tasks } from '../../app/tasks';
import { identityKey, stateOf } from '../../core/resource';
import { isShutdown, outcomeOf } from '../../core/task';
import { Split } from '../../forms/panel';
import { Button } from '../../ui/button';
import { describeLock, GuestMarks } from '../../ui/guest-marks';
import { Spinner, StateIcon } from '../../ui/icon';
import { lazy } from '../../ui/lazy';
import { Menu } from '../../ui/menu';
import { Empty, Head, Tabs, Tags } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { formatDuration } from '../../words/format';
import { LastState } from './guest-last-state';
import { GuestLaunch } from './guest-launch';
import { guestPanels } from './guest-panels';
import GuestSummary from './guest-summary';
import { guestTabs, tabLinks, type GuestProps } from './guest-tabs';
import type { PlaceProps } from '../places';
import { ImportedNote } from '../import/pve-links';

const MissingGuest = lazy(() => import('./guest-missing'));

function Detail({ guest }: GuestProps) {
    const busy = busyGuests.value.get(guest.id);
    const state = busy ? `${busy}…` : common.known(stateOf(guest));
    const notes = [
        state,
        guest.uptime > 0 && formatDuration(guest.uptime),
        guest.lock && describeLock(guest.lock),
    ];
    return (
        <>
            {guest.type === 'qemu' ? 'VM' : 'CT'} {guest.vmid} ·{' '}
            {guest['display-name'] && guest.plainName && `${guest.plainName} · `}
            {seesNodes() && (
                <>
                    <a class="underlined" href={`/node/${guest.node}`}>
                        {guest.node}
                    </a>
                    {' · '}
                </>
            )}
            {notes.filter(Boolean).join(' · ')} <GuestMarks guest={{ ...guest, lock: undefined }} />{' '}
            <Tags tags={guest.tags} />
        </>
    );
}

/** While the guest shuts down, "Stop now" takes the place of "Shut down". */
function buttonsOf({ guest }: GuestProps): string[] {
    const waits = tasks.value.some(
        (task) => isShutdown(task) && task.id === String(guest.vmid) && outcomeOf(task.status) === 'running',
    );
    return ['start', 'resume', waits ? 'stop' : 'shutdown', 'console'];
}

function GuestHead({ guest }: GuestProps) {
    const busy = busyGuests.value.has(guest.id);
    return (
        <Head
            title={guest.name}
            icon={busy ? <Spinner /> : <StateIcon resource={guest} />}
            detail={<Detail guest={guest} />}
        >
            <div class="row">
                {guestMenu([guest], buttonsOf({ guest })).map(({ name, icon, label, refusal, run }) => (
                    <Button
                        key={name}
                        icon={icon}
                        kind={name === 'start' ? 'main' : undefined}
                        busy={busy && name !== 'console' && name !== 'stop'}
                        refusal={refusal}
                        onClick={run}
                    >
                        {label}
                    </Button>
                ))}
                <Menu label={common('more')} kind="plain" items={() => guestMenu([guest])} />
            </div>
        </Head>
    );
}

export default function GuestPlace({ params: { vmid, tab = 'summary' } }: PlaceProps) {
    const guest = findGuest(vmid);
    if (!guest) {
        return (
            <>
                <Head title={vmid} />
                <MissingGuest vmid={vmid} />
            </>
        );
    }
    const fitting = guestTabs.filter(({ applies }) => applies?.(guest) ?? true);
    const listed = fitting.filter(({ needs }) => !needs || !lacksOn(guest, needs));
    const tabs = tabLinks(guest, listed, tab);
    const Summary = findSite(currentSite)?.status === 'away' ? LastState : GuestSummary;
    const View = tab === 'summary' ? Summary : fitting.find(({ name }) => name === tab)?.view;
    // An action for one device or row belongs to the tab, which also has one that is called "move".
    const Panel = query.value.has('for') ? undefined : guestPanels.get(query.value.get('action') ?? '');
    return (
        <>
            <GuestHead guest={guest} />
            <Tabs label={guest.name} tabs={tabs} />
            {guest.lock === 'import' && <ImportedNote kind="guest" />}
            <GuestLaunch guest={guest} />
            <Split panel={Panel && <Panel key={identityKey(guest)} guest={guest} />}>
                {View ? (
                    <View key={identityKey(guest)} guest={guest} />
                ) : (
                    <Empty title={common('notFound')} />
                )}
            </Split>
        </>
    );
}
