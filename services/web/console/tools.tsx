// The tools of a console: special keys, typing text, SPICE, and its own window.
import { stored } from '../app/settings';
import { saveSpiceFile } from '../app/spice';
import { strokeFor, type Layout, type Stroke } from '../core/typing';
import { ask } from '../ui/dialog';
import type { MenuItem } from '../ui/menu';
import { notify, notifyError } from '../ui/notices';
import { t } from '../texts/console';
import { disconnect, state, view, viewer } from './connection';
import { target, targetPath } from './guest';

/** A BIOS buffers only 15 keys. */
const KEY_PAUSE_MS = 30;
const LAYOUTS: Layout[] = ['us', 'de'];
const layout = stored<Layout>('guestLayout', 'us');

const KEYS: [string, Stroke][] = [
    ['Ctrl+Alt+Del', ['ControlLeft', 'AltLeft', 'Delete']],
    ['한/영', ['Lang1']],
    ['한자', ['Lang2']],
    ['Esc', ['Escape']],
    ['Tab', ['Tab']],
    ...[1, 2, 3, 4, 5, 6, 7].map((n): [string, Stroke] => [
        `Ctrl+Alt+F${n}`,
        ['ControlLeft', 'AltLeft', `F${n}`],
    ]),
];

export function keyMenu(): MenuItem[] {
    return KEYS.map(([label, stroke]) => ({
        icon: 'keyboard',
        label,
        run() {
            viewer.peek()?.press?.(stroke);
            viewer.peek()?.focus();
        },
    }));
}

async function pressAll(text: string): Promise<void> {
    const screen = viewer.peek();
    const character = [...text].find((one) => !strokeFor(one, layout.peek()));
    if (character) return void notify(t('noKey', { character }), { failed: true });
    for (const one of text) {
        if (viewer.peek() !== screen) return;
        screen?.press?.(strokeFor(one, layout.peek())!);
        await new Promise((done) => setTimeout(done, KEY_PAUSE_MS));
    }
}

export async function typeText(): Promise<void> {
    const fields = (
        <>
            <label class="console-field">
                {t('text')}
                <textarea
                    name="text"
                    rows={4}
                    required
                    autocomplete="off"
                    autocapitalize="off"
                    spellcheck={false}
                />
            </label>
            {viewer.peek()?.press && (
                <label class="console-field">
                    {t('layout')}
                    <select name="layout">
                        {LAYOUTS.map((name) => (
                            <option key={name} value={name} selected={name === layout.peek()}>
                                {t(name)}
                            </option>
                        ))}
                    </select>
                </label>
            )}
        </>
    );
    const values = await ask({ title: t('typeText'), verb: t('type'), fields, harmless: true });
    if (!values) return;
    const text = String(values.get('text')).replaceAll('\r\n', '\n');
    const current = viewer.peek();
    layout.value = (values.get('layout') as Layout | null) ?? layout.peek();
    if (current?.paste) current.paste(text);
    else await pressAll(text);
    current?.focus();
}

/** Downloads a connection file for remote-viewer. */
export function openSpice(): void {
    saveSpiceFile(targetPath(), `vm-${target.vmid}`).catch(notifyError);
}

/** A serial port takes one session, so this document gives its own up. */
export function openWindow(): void {
    const query = new URLSearchParams({ ...target, view: view.peek() });
    disconnect();
    state.value = 'inOwnWindow';
    open(`/console.html?${query}`, '_blank', 'popup,width=1060,height=850');
}
