// Holds the frames of all open consoles, and lays the shown one over its place.
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { closeConsole, consoleSlots, noteConsole, shownConsole, type ConsoleSession } from '../app/consoles';
import { findGuest } from '../app/resources';
import { currentSite } from '../app/site';
import { t } from '../texts/foot';

export function nameConsole({ node, vmid }: ConsoleSession): string {
    return vmid ? t('consoleOf', { name: findGuest(vmid)?.name ?? vmid }) : t('shellOf', { node });
}

/** A hidden frame keeps its size, so that its terminal keeps its rows and columns. */
function cover(frame: HTMLElement, place: HTMLElement): () => void {
    const main = frame.parentElement!;
    const follow = () => {
        const [box, origin] = [place, main].map((element) => element.getBoundingClientRect());
        frame.classList.toggle('shown', box.width > 0);
        if (box.width === 0) return;
        const [left, top] = [box.left - origin.left + main.scrollLeft, box.top - origin.top + main.scrollTop];
        frame.style.cssText = `left:${left}px;top:${top}px;width:${box.width}px;height:${box.height}px`;
    };
    const observer = new ResizeObserver(follow);
    for (const element of [place, main]) observer.observe(element);
    follow();
    frame.focus({ preventScroll: true });
    return () => {
        observer.disconnect();
        frame.classList.remove('shown');
    };
}

function ConsoleFrame({ session }: { session: ConsoleSession }) {
    const { address, node, type = '', vmid = '' } = session;
    const frame = useRef<HTMLIFrameElement>(null);
    const [source] = useState(
        `/console.html?${new URLSearchParams({ site: currentSite, node, type, vmid: String(vmid) })}`,
    );
    const guest = vmid ? findGuest(vmid) : undefined;
    const place = shownConsole.value?.address === address ? shownConsole.value.element : undefined;
    useLayoutEffect(() => place && cover(frame.current!, place), [place]);
    useLayoutEffect(() => {
        const onMessage = (event: MessageEvent) => {
            if (event.source === frame.current?.contentWindow) noteConsole(address, event.data);
        };
        addEventListener('message', onMessage);
        return () => removeEventListener('message', onMessage);
    }, []);
    useEffect(() => {
        if (guest) frame.current?.contentWindow?.postMessage(guest, location.origin);
        else if (vmid) closeConsole(address);
    }, [guest, session]);
    return <iframe class="console-session" title={nameConsole(session)} src={source} ref={frame} />;
}

function Slot({ session }: { session?: ConsoleSession }) {
    return session ? <ConsoleFrame key={session.address} session={session} /> : null;
}

export default function ConsoleHost() {
    return (
        <>
            {consoleSlots.value.map((session, index) => (
                <Slot key={index} session={session} />
            ))}
        </>
    );
}
