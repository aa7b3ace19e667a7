// The entry point of console.html, which the page shows in a frame or in a window.
import '../ui/style.css';
import '../ui/marks.css';
import './console.css';
import { computed } from '@preact/signals';
import { render } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { session } from '../app/api';
import { guestMenu, powerNames } from '../app/guest-actions';
import { nameGuests } from '../app/guest-calls';
import { lacksOn } from '../app/rights';
import { keepSession, watchInput } from '../app/session';
import { withSite } from '../app/site';
import { cdDrives } from '../core/console';
import type { Guest } from '../core/resource';
import { Button } from '../ui/button';
import { DialogHost } from '../ui/dialog';
import { StateIcon } from '../ui/icon';
import { Menu, MenuHost } from '../ui/menu';
import { NoticeHost, notifyError } from '../ui/notices';
import { t } from '../texts/console';
import { textsArrived } from '../words/words';
import { changeCd } from './cd';
import {
    connect,
    disconnect,
    followState,
    problem,
    sessionTask,
    showsScreen,
    state,
    view,
    viewer,
} from './connection';
import { config, followGuest, guest, isFramed, isVm, readConfig, reportToPage, target } from './guest';
import { Hint } from './hints';
import { watchLeaving } from './leave';
import { keyMenu, openSpice, openWindow, typeText } from './tools';

const views = computed(() => {
    const settings = config.value;
    if (!isVm || !settings) return [];
    const serials = ['serial0', 'serial1', 'serial2', 'serial3'].filter(
        (name) => settings[name] === 'socket',
    );
    return /\b(none|serial\d)\b/.test(settings.vga ?? '') ? serials : ['screen', ...serials];
});

function toggleFullScreen(): void {
    const change = document.fullscreenElement
        ? document.exitFullscreen()
        : document.documentElement.requestFullscreen();
    change.then(() => viewer.peek()?.focus(), notifyError);
}

function focusTools(): void {
    document.querySelector<HTMLElement>('.console-tools :is(button, select)')?.focus();
}

function ViewChooser() {
    if (views.value.length < 2) return null;
    return (
        <select
            aria-label={t('view')}
            value={view.value}
            onChange={(event) => (view.value = event.currentTarget.value)}
        >
            {views.value.map((name) => (
                <option key={name} value={name}>
                    {name === 'screen' ? t(name) : t('serial', { number: name.slice(-1) })}
                </option>
            ))}
        </select>
    );
}

function GuestTools({ shown }: { shown: Guest }) {
    return (
        <>
            <Menu
                label={t('power')}
                icon="power"
                kind="plain"
                text
                items={() => guestMenu([shown], powerNames())}
            />
            {cdDrives(config.value ?? {}).length > 0 && (
                <Button
                    icon="cd"
                    label={t('changeCd')}
                    refusal={lacksOn(shown, 'PUT ~/config', { ide2: 'none,media=cdrom' })}
                    onClick={changeCd}
                >
                    <span class="label">{t('changeCd')}</span>
                </Button>
            )}
        </>
    );
}

function Tools({ reconnect }: { reconnect: () => void }) {
    const isConnected = state.value === 'connected';
    const isOver = state.value === 'ended' || state.value === 'inOwnWindow';
    return (
        <header class="console-tools">
            <h1 class={`name ${isFramed ? 'framed' : ''}`}>
                {guest.value && <StateIcon resource={guest.value} />}
                <span class="ellipsis">
                    {guest.value ? nameGuests([guest.value]) : withSite(target.vmid || target.node)}
                </span>
            </h1>
            {guest.value && <GuestTools shown={guest.value} />}
            <ViewChooser />
            {isConnected && viewer.value?.press && (
                <Menu label={t('keys')} icon="keyboard" kind="plain" text items={keyMenu} />
            )}
            {isConnected && (
                <Button icon="edit" label={t('typeText')} onClick={typeText}>
                    <span class="label">{t('typeText')}</span>
                </Button>
            )}
            {/\bqxl/.test(config.value?.vga ?? '') && <Button onClick={openSpice}>SPICE</Button>}
            {isOver && (
                <Button icon="restart" kind="main" onClick={reconnect}>
                    {t('reconnect')}
                </Button>
            )}
            <p role="status">{!session.value ? t('loggedOut') : problem.value || t(state.value)}</p>
            {isConnected && <small class="label muted">{t('leaveKeys')}</small>}
            {document.fullscreenEnabled && (
                <Button icon="expand" label={t('fullScreen')} onClick={toggleFullScreen} />
            )}
            {isFramed && <Button icon="window" label={t('ownWindow')} onClick={openWindow} />}
        </header>
    );
}

/** Tells the page about the session, and passes the focus of the frame on to the viewer. */
function usePage(): void {
    const report = {
        connected: state.value === 'connected',
        terminal: !showsScreen(),
        hasOutput: Boolean(viewer.value && sessionTask.value),
    };
    useEffect(() => reportToPage(report), Object.values(report));
    useEffect(() => {
        const onFocus = () => document.activeElement === document.body && viewer.peek()?.focus();
        addEventListener('focus', onFocus);
        return () => removeEventListener('focus', onFocus);
    }, []);
}

function Console() {
    const element = useRef<HTMLDivElement>(null);
    const title = target.vmid
        ? t('guestTitle', { name: withSite(guest.value?.name ?? target.vmid) })
        : t('nodeTitle', { node: withSite(target.node) });
    const user = session.value?.username;
    const isReady = Boolean(user && (!target.vmid || config.value));
    const { status, node } = guest.value ?? {};
    useEffect(() => void (document.title = title), [title]);
    useEffect(() => (user && target.vmid ? followGuest() : undefined), [user]);
    useEffect(() => void (user && target.vmid && readConfig()), [user, status]);
    useEffect(() => {
        if (views.value.length && !views.value.includes(view.value)) view.value = views.value[0];
        else if (isReady) connect(element.current!);
        return disconnect;
    }, [user, isReady, view.value, views.value.includes(view.value)]);
    useEffect(() => void (isReady && followState(element.current!)), [status, node]);
    useEffect(() => watchLeaving(element.current!, focusTools), []);
    usePage();
    return (
        <>
            <Tools reconnect={() => connect(element.current!)} />
            <main class="console-main" aria-label={title}>
                <Hint />
                <div class="console-area">
                    <div class={`console-viewer ${state.value}`} ref={element} />
                </div>
            </main>
            <NoticeHost />
            <MenuHost />
            <DialogHost />
        </>
    );
}

if (isFramed) watchInput();
else keepSession();
void textsArrived().then(() => render(<Console />, document.getElementById('app')!));
