// The screen of a VM, with noVNC.
import RFB from '@novnc/novnc';
import type { ShowViewer } from './viewer';

/** QEMU uses the scancode of a key. The keysym only has to be other than zero. */
const VOID_KEYSYM = 0xffffff;

export const show: ShowViewer = (element, socket, { ticket }, onReady) => {
    const rfb = new RFB(element, socket, { credentials: { password: ticket } });
    const picture = element.lastElementChild!;
    let hasEnded = false;
    let isDisposed = false;
    rfb.scaleViewport = true;
    rfb.background = 'var(--screen)';
    rfb.addEventListener('connect', onReady);
    rfb.addEventListener('disconnect', () => {
        hasEnded = true;
        if (!isDisposed) element.append(picture); // noVNC has removed it, but the last picture tells why
    });
    return {
        focus: () => rfb.focus(),
        dispose() {
            isDisposed = true;
            if (hasEnded) picture.remove();
            else rfb.disconnect();
        },
        press(stroke) {
            for (const code of stroke) rfb.sendKey(VOID_KEYSYM, code, true);
            for (const code of [...stroke].reverse()) rfb.sendKey(VOID_KEYSYM, code, false);
        },
    };
};
