// The settings that slow a VM, each with its cure.
import { requestGuest } from '../../app/guest-calls';
import type { Guest } from '../../core/resource';
import { runChange, useFresh } from '../../forms/data';
import { Note } from '../../ui/note';
import { t } from '../../texts/hardware';
import { settingRefusal } from './guest-config';

const TEXTS = {
    'old-processor': ['slowProcessor', 'useNewerModel'],
    'emulated-disks': ['slowDisks', 'useVirtioScsi'],
    'no-io-thread': ['slowThread', 'addIoThreads'],
    'emulated-card': ['slowCard', 'useVirtio'],
    'one-queue': ['slowQueue', 'addQueues'],
} as const;

interface Advice {
    id: string;
    kind: keyof typeof TEXTS;
    settings: string;
}

function AdviceNote({ guest, advice }: { guest: Guest; advice: Advice }) {
    const [text, button] = TEXTS[advice.kind];
    const names = advice.settings.split(',');
    const label = t(button);
    const run = () => void runChange(label, requestGuest(guest, 'PUT', `/advice/${advice.id}`));
    const cure = { label, run, refusal: settingRefusal(guest, names[0]) };
    return <Note tone="info" text={t(text, { names: names.join(', ') })} cure={cure} />;
}

/** It is folded, because a slow setting may be a choice. Proxmox VE has no advice, and nothing is shown. */
export function GuestAdvice({ guest, isOpen }: { guest: Guest; isOpen?: boolean }) {
    const read = () => requestGuest<Advice[]>(guest, 'GET', '/advice');
    const list = useFresh(`advice ${guest.id} ${guest.node}`, read).data?.filter(({ kind }) => kind in TEXTS);
    if (!list?.length) return null;
    return (
        <details class="form-more" open={isOpen}>
            <summary>{t('slowSettings', { number: list.length })}</summary>
            <div class="stack">
                {list.map((advice) => (
                    <AdviceNote key={advice.id} {...{ guest, advice }} />
                ))}
            </div>
        </details>
    );
}
