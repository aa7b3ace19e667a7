// What the screen and the terminal have in common.
import type { ReadonlySignal } from '@preact/signals';
import type { Stroke } from '../core/typing';

export interface Ticket {
    port: number;
    ticket: string;
    user: string;
    upid: string;
}

export interface Viewer {
    focus(): void;
    dispose(): void;
    /** Only a screen has keys. */
    press?(stroke: Stroke): void;
    /** Only a terminal takes text. */
    paste?(text: string): void;
    /** Only a terminal continues with another session, below its earlier output. */
    resume?(socket: WebSocket, ticket: Ticket, onReady: () => void): void;
    /** True while the session of a terminal has printed nothing. */
    silent?: ReadonlySignal<boolean>;
}

/** Shows a session in the element. The socket is not open yet. Calls onReady when the session takes input. */
export type ShowViewer = (
    element: HTMLElement,
    socket: WebSocket,
    ticket: Ticket,
    onReady: () => void,
) => Viewer;
