// The settings of a guest that belong to no other tab.
import type { Values } from '../../core/schema';
import { Loaded } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { t } from '../../texts/guest';
import { bootForm } from './guest-boot-order';
import { GuestSettings, namesIn, plainNames, useGuestConfig } from './guest-config';
import { describeBoot } from './guest-describe';
import type { GuestProps } from './guest-tabs';

const FIRST = [
    'name',
    'hostname',
    'display-name',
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

/** Windows gets local time unless the setting says otherwise. */
const hasLocalTime = (name: string, { ostype = '' }: Values) =>
    name === 'localtime' && ostype.startsWith('w');

function formOf(guest: GuestProps['guest'], name: string, values: Values) {
    if (hasLocalTime(name, values))
        return { extra: { localtime: { type: 'boolean', default: true } as const } };
    return name === 'boot' ? bootForm(guest, values) : {};
}

function describe(name: string, value: string, values: Values): string | false {
    if (hasLocalTime(name, values)) return value === '' && common('yes');
    return name === 'boot' && describeBoot({ ...values, boot: value });
}

export default function GuestOptions({ guest }: GuestProps) {
    const all = plainNames(guest).filter((name) => !OBSOLETE.includes(name) && !name.startsWith('oci'));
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
                    form={(name) => formOf(guest, name, config.values)}
                    describe={(name, value) => describe(name, value, config.values)}
                />
            )}
        </Loaded>
    );
}
