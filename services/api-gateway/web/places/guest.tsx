// The head and the tabs of a guest.
import { guestMenu } from '../app/guest-actions';
import { busyGuests, requestGuest, runForGuests } from '../app/guest-calls';
import { findGuest, resourcesOf } from '../app/resources';
import { lacks, may } from '../app/rights';
import { go, query } from '../app/router';
import { stateOf, type Guest } from '../core/resource';
import { openPanel, Split } from '../forms/panel';
import { Button } from '../ui/button';
import { confirm } from '../ui/dialog';
import { Spinner, StateIcon } from '../ui/icon';
import { Menu, type MenuItem } from '../ui/menu';
import { Empty, Head, Tabs, Tags } from '../ui/parts';
import { t as common } from '../words/common';
import { formatDuration } from '../words/format';
import { t } from '../words/guest';
import { GuestLaunch } from './guest-launch';
import { guestPanels } from './guest-panels';
import { guestTabs, tabLinks, type GuestProps } from './guest-tabs';
import type { PlaceProps } from './places';

/** These actions have a button of their own. */
const BUTTONS = ['start', 'resume', 'shutdown', 'console'];

async function confirmAndRun(
    guest: Guest,
    name: 'reset' | 'unlock',
    call: (guest: Guest) => Promise<unknown>,
) {
    const question = { title: `${t(name)}: ${guest.name}?`, verb: t(name), text: t(`${name}Loss`) };
    if (await confirm(question)) await runForGuests(t(name), [guest], call);
}

const reset = (guest: Guest) => requestGuest(guest, 'POST', '/status/reset');
const unlock = (guest: Guest) =>
    requestGuest(guest, 'PUT', '/config', { delete: 'lock', skiplock: guest.type === 'qemu' || undefined });

/** The actions that only this page offers. */
function ownActions(guest: Guest): MenuItem[] {
    const path = `/vms/${guest.vmid}`;
    const items: MenuItem[] = [];
    if (guest.type === 'qemu' && guest.status === 'running') {
        const run = () => confirmAndRun(guest, 'reset', reset);
        items.push({ icon: 'restart', label: t('reset'), refusal: lacks(path, 'VM.PowerMgmt'), run });
    }
    if (guest.lock)
        items.push({ icon: 'lock', label: t('unlock'), run: () => confirmAndRun(guest, 'unlock', unlock) });
    if (resourcesOf('node').length > 1) {
        const run = () => openPanel({ action: 'migrate' });
        items.push({ icon: 'move', label: t('migrate'), refusal: lacks(path, 'VM.Migrate'), run });
    }
    if (!guest.template) {
        const sid = `${guest.type === 'qemu' ? 'vm' : 'ct'}:${guest.vmid}`;
        const run = () => go(`/ha/resources?${guest.hastate ? `edit=${sid}` : `add=1&for=${sid}`}`);
        items.push({ icon: 'datacenter', label: t('manageHa'), refusal: lacks('/', 'Sys.Console'), run });
    }
    return items;
}

function Detail({ guest }: GuestProps) {
    const state = busyGuests.value.get(guest.id) ?? common.known(stateOf(guest));
    const notes = [
        state,
        guest.uptime > 0 && formatDuration(guest.uptime),
        guest.lock && t('locked', { lock: guest.lock }),
    ];
    return (
        <>
            {guest.type === 'qemu' ? 'VM' : 'CT'} {guest.vmid} ·{' '}
            <a class="underlined" href={`/node/${guest.node}`}>
                {guest.node}
            </a>{' '}
            · {notes.filter(Boolean).join(' · ')} <Tags tags={guest.tags} />
        </>
    );
}

function GuestHead({ guest }: GuestProps) {
    const busy = busyGuests.value.has(guest.id);
    const actions = guestMenu([guest]);
    const others = actions.filter(({ name }) => !BUTTONS.includes(name) && name !== 'migrate');
    const menu = () => [
        ...others.filter((item) => !item.destroys),
        ...ownActions(guest),
        ...others.filter((item) => item.destroys),
    ];
    return (
        <Head
            title={guest.name}
            icon={busy ? <Spinner /> : <StateIcon resource={guest} />}
            detail={<Detail guest={guest} />}
        >
            <div class="row">
                {actions
                    .filter(({ name }) => BUTTONS.includes(name))
                    .map(({ name, icon, label, refusal, run }) => (
                        <Button
                            key={name}
                            icon={icon}
                            kind={name === 'start' ? 'main' : undefined}
                            busy={busy && name !== 'console'}
                            refusal={refusal}
                            onClick={run}
                        >
                            {label}
                        </Button>
                    ))}
                <Menu label={common('more')} kind="plain" items={menu} />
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
                <Empty title={t('noGuest', { vmid })} text={t('noGuestWhy')}>
                    <a href="/guests">{common('guests')}</a>
                </Empty>
            </>
        );
    }
    const fitting = guestTabs.filter(({ applies }) => applies?.(guest) ?? true);
    const listed = fitting.filter(({ needs }) => !needs || may(`/vms/${vmid}`, needs));
    const tabs = tabLinks(guest, listed, tab);
    const View = fitting.find(({ name }) => name === tab)?.view;
    const Panel = guestPanels.get(query.value.get('action') ?? '');
    return (
        <>
            <GuestHead guest={guest} />
            <Tabs label={guest.name} tabs={tabs} />
            <GuestLaunch guest={guest} />
            <Split panel={Panel && <Panel key={guest.id} guest={guest} />}>
                {View ? <View key={guest.id} guest={guest} /> : <Empty title={common('notFound')} />}
            </Split>
        </>
    );
}
