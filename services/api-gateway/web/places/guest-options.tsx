// The settings of a guest that belong to no other tab.
import { Loaded } from '../ui/parts';
import { t } from '../words/guest';
import { bootForm } from './guest-boot-order';
import { GuestSettings, namesIn, plainNames, useGuestConfig } from './guest-config';
import { describeBoot } from './guest-describe';
import type { GuestProps } from './guest-tabs';

const FIRST = [
    'name',
    'hostname',
    'onboot',
    'startup',
    'ostype',
    'boot',
    'agent',
    'protection',
    'features',
    'nameserver',
    'snapshot-schedule',
];
// Shown only if they are set: they have no effect, or newer settings replace them.
const OBSOLETE = ['autostart', 'bootdisk', 'smp', 'tdf', 'cdrom'];

export default function GuestOptions({ guest }: GuestProps) {
    const all = plainNames(guest).filter((name) => !OBSOLETE.includes(name));
    const always = [...FIRST.filter((name) => all.includes(name)), ...all];
    return (
        <Loaded from={useGuestConfig(guest)}>
            {(config) => (
                <GuestSettings
                    title={t('options')}
                    guest={guest}
                    config={config}
                    names={namesIn(guest, config, 'options', always)}
                    first={FIRST}
                    form={(name) => (name === 'boot' ? bootForm(guest, config.values) : {})}
                    describe={(name, boot) => name === 'boot' && describeBoot({ ...config.values, boot })}
                />
            )}
        </Loaded>
    );
}
