// Reads and changes the configuration of a guest, for the tabs that show it.
import { requestGuest } from '../../app/guest-calls';
import { lacksOn } from '../../app/rights';
import type { Loading } from '../../app/use-api';
import { groupOf, pendingValues, type PendingRow, type SettingGroup } from '../../core/guest/guest-config';
import type { Guest } from '../../core/resource';
import { SOME } from '../../core/rights';
import { toValues, type Fields, type Values } from '../../core/schema';
import { runChange, useFresh, type Row } from '../../forms/data';
import { labelOf, schemaOf } from '../../forms/schema';
import { Settings, type SettingsProps } from '../../forms/settings';
import { t } from '../../texts/guest';

export interface GuestConfig {
    /** The values after the next start. */
    values: Values;
    /** For each setting that waits for a restart, the value that is still in effect. */
    pending: Values;
}

/** Returns the name of a method below a guest: methodOf(guest, 'PUT', '/config'). */
export function methodOf(guest: Guest, verb: string, below: string): string {
    return `${verb} /nodes/{node}/${guest.type}/{vmid}${below}`;
}

export function addressOf({ node, vmid }: Guest) {
    return { node, vmid };
}

export function fieldsOf(guest: Guest): Fields {
    return schemaOf(methodOf(guest, 'PUT', '/config')).fields;
}

/** The parts that all forms for the configuration share. */
export function configForm(guest: Guest) {
    const reread = () => requestGuest<Row>(guest, 'GET', '/config');
    return { method: methodOf(guest, 'PUT', '/config'), fixed: addressOf(guest), reread };
}

/** Returns why the user may not change a setting. `value` tells a CD drive from a disk. */
export function settingRefusal(guest: Guest, name: string, value = ''): string | undefined {
    return lacksOn(guest, 'PUT ~/config', { [name]: value || SOME, before: { [name]: value } });
}

/**
 * Drops pending changes. A device that stays after all gets its place in the boot order back.
 * A volume that would move to another bus stays in its old drive alone.
 */
export function revert(guest: Guest, { values, pending }: GuestConfig, names: string[]): Promise<boolean> {
    const leftBoot = (name: string) => !values[name] && pending.boot?.split(/[=;]/).includes(name);
    const volumeOf = (name: string) => (values[name] || pending[name] || '').split(',')[0];
    const volumes = names.map(volumeOf).filter((volume) => volume.includes(':'));
    const drives = Object.keys(pending).filter((name) => volumes.includes(volumeOf(name)));
    const some = [...new Set([...names, ...drives])];
    const all = some.some(leftBoot) ? [...some, 'boot'] : some;
    const call = requestGuest(guest, 'PUT', '/config', { revert: all.join(',') });
    return runChange(`${t('revert')} · ${names.map(labelOf).join(', ')}`, call);
}

export function useGuestConfig(guest: Guest): Loading<GuestConfig> {
    return useFresh(`${guest.id} ${guest.node}`, async () => {
        const [config, rows] = await Promise.all([
            requestGuest<Row>(guest, 'GET', '/config'),
            requestGuest<PendingRow[]>(guest, 'GET', '/pending'),
        ]);
        return { values: toValues(config), pending: pendingValues(rows) };
    });
}

/** Returns the settings of a group that are set or pending, and those of `always`. */
export function namesIn(guest: Guest, config: GuestConfig, group: SettingGroup, always: string[]): string[] {
    const set = Object.keys({ ...config.values, ...config.pending });
    const order = new Intl.Collator('en', { numeric: true });
    return [...new Set([...always, ...set.sort(order.compare)])].filter(
        (name) => groupOf(guest.type, name) === group,
    );
}

/** Returns the settings that can be set, without the numbered ones. */
export function plainNames(guest: Guest): string[] {
    const fields = Object.entries(fieldsOf(guest));
    return fields.filter(([, field]) => !field.unbuilt && field.maxIndex === undefined).map(([name]) => name);
}

type GuestSettingsProps = { guest: Guest; config: GuestConfig } & Pick<
    SettingsProps,
    'title' | 'names' | 'first' | 'form' | 'describe' | 'panel' | 'children'
>;

export function GuestSettings({ guest, config, ...rest }: GuestSettingsProps) {
    return (
        <Settings
            {...rest}
            {...configForm(guest)}
            {...config}

            revert={(name) => void revert(guest, config, [name])}
        />
    );
}
