// Keyboard shortcuts. A console is another document, so they never take its keys.
import { useLayoutEffect, useRef } from 'preact/hooks';
import { nameOfKey } from '../core/keys';

const TAKES_KEYS = 'input:not([type=checkbox]), select, textarea, dialog, [role=menu]';

/** Maps names such as "j" and "Ctrl+k" to actions. A key without Ctrl does nothing while the user types. */
export function useKeys(actions: Record<string, () => void>): void {
    const latest = useRef(actions);
    latest.current = actions;
    useLayoutEffect(() => {
        const onKeyDown = (event: KeyboardEvent) => {
            const control = event.ctrlKey || event.metaKey;
            const key = nameOfKey(event);
            const action = latest.current[control ? `Ctrl+${key}` : key];
            if (!action || event.altKey || (!control && (event.target as Element).closest(TAKES_KEYS)))
                return;
            event.preventDefault();
            action();
        };
        addEventListener('keydown', onKeyDown);
        return () => removeEventListener('keydown', onKeyDown);
    }, []);
}
