// The space of a console in a place. The frame of the session lies over it.
import './console-frame.css';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { showConsole, type ConsoleTarget } from '../../app/consoles';

export function ConsolePlace(target: ConsoleTarget) {
    const element = useRef<HTMLDivElement>(null);
    useLayoutEffect(() => showConsole(target, element.current!), [target.vmid ?? target.node]);
    return <div class="console-frame" ref={element} />;
}
