// A terminal, with xterm.js.
import '@xterm/xterm/css/xterm.css';
import { signal, type Signal } from '@preact/signals';
import { FitAddon } from '@xterm/addon-fit';
import { Terminal, type IDisposable } from '@xterm/xterm';
import type { ShowViewer, Ticket } from './viewer';

const GREETING = 'OK';
const SPACE = 0x20;
const LEAVE_FULL_SCREEN = '\x1b[?1049l';
/** Resets the modes and the mouse, and begins a new line. */
const SOFT_RESET = '\x1b[!p\x1b[?1000;1002;1003;1006l\r\n';
const encoder = new TextEncoder();

interface Session {
    socket: WebSocket;
    ticket: Ticket;
    onReady: () => void;
}

/** Joins the terminal with a socket that is not open yet. Returns the function that parts them. */
function attach(
    terminal: Terminal,
    { socket, ticket, onReady }: Session,
    silent: Signal<boolean>,
): () => void {
    let received = 0;
    const send = (message: string) => {
        if (received >= GREETING.length && socket.readyState === WebSocket.OPEN) socket.send(message);
    };
    const sendSize = () => send(`1:${terminal.cols}:${terminal.rows}:`);
    const listeners: IDisposable[] = [
        terminal.onData((text) => send(`0:${encoder.encode(text).length}:${text}`)),
        terminal.onResize(sendSize),
    ];
    silent.value = true;
    socket.binaryType = 'arraybuffer';
    socket.onopen = () => socket.send(`${ticket.user}:${ticket.ticket}\n`);
    socket.onmessage = ({ data }) => {
        const skip = Math.max(0, GREETING.length - received);
        const bytes = new Uint8Array(data).subarray(skip);
        received += data.byteLength;
        terminal.write(bytes);
        if (silent.peek() && bytes.some((byte) => byte > SPACE)) silent.value = false;
        if (skip > 0 && received >= GREETING.length) {
            sendSize();
            onReady();
        }
    };
    return () => {
        socket.onmessage = null;
        for (const listener of listeners) listener.dispose();
    };
}

export const show: ShowViewer = (element, socket, ticket, onReady) => {
    const style = getComputedStyle(element);
    const terminal = new Terminal({
        fontFamily: style.getPropertyValue('--mono'),
        fontSize: 14,
        scrollback: 5000,
        theme: { background: style.backgroundColor, foreground: style.color },
    });
    const fit = new FitAddon();
    const observer = new ResizeObserver(() => fit.fit());
    const silent = signal(true);
    terminal.loadAddon(fit);
    terminal.open(element);
    observer.observe(element);
    let detach = attach(terminal, { socket, ticket, onReady }, silent);
    return {
        silent,
        focus: () => terminal.focus(),
        paste: (text) => terminal.paste(text),
        resume(nextSocket, nextTicket, onNextReady) {
            detach();
            if (terminal.buffer.active.type === 'alternate') terminal.write(LEAVE_FULL_SCREEN);
            if (!silent.peek()) terminal.write(SOFT_RESET);
            detach = attach(
                terminal,
                { socket: nextSocket, ticket: nextTicket, onReady: onNextReady },
                silent,
            );
        },
        dispose() {
            detach();
            observer.disconnect();
            terminal.dispose();
        },
    };
};
