// The keys that take the focus out of a console, which otherwise gives every key to the guest.

/**
 * Ctrl+Alt+G, as in QEMU. The focus leaves when the last of the keys is released, so the guest sees no key stuck.
 * Returns the function that stops listening.
 */
export function watchLeaving(viewer: HTMLElement, leave: () => void): () => void {
    let isLeaving = false;
    const onDown = (event: KeyboardEvent) => {
        isLeaving =
            event.code === 'KeyG' && event.ctrlKey && event.altKey && !event.getModifierState('AltGraph');
        if (!isLeaving) return;
        event.preventDefault();
        event.stopPropagation();
    };
    const onUp = (event: KeyboardEvent) => {
        if (!isLeaving || event.ctrlKey || event.altKey) return;
        isLeaving = false;
        setTimeout(leave);
    };
    viewer.addEventListener('keydown', onDown, true);
    viewer.addEventListener('keyup', onUp, true);
    return () => {
        viewer.removeEventListener('keydown', onDown, true);
        viewer.removeEventListener('keyup', onUp, true);
    };
}
