// The part of noVNC that the console uses.
declare module '@novnc/novnc' {
    export default class RFB extends EventTarget {
        constructor(target: HTMLElement, socket: WebSocket, options: { credentials: { password: string } });
        scaleViewport: boolean;
        background: string;
        focus(): void;
        disconnect(): void;
        sendKey(keysym: number, code: string, down: boolean): void;
    }
}
