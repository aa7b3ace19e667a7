// The actions on one device of a guest: change the medium, grow, move, attach, detach and delete.
import { requestGuest } from '../../app/guest-calls';
import { lacks, lacksOn, type GuestMethod } from '../../app/rights';
import { isAtollAt } from '../../app/sites';
import { pathOfBridge } from '../../app/vnets';
import { restoring } from '../../core/form-request';
import {
    formatOfDisk,
    isCd,
    isCloudInit,
    isDevice,
    isDisk,
    isUnpluggable,
    isUnused,
    ownDisks,
    withMedium,
} from '../../core/guest/guest-config';
import type { Params } from '../../core/request';
import type { Guest } from '../../core/resource';
import { toValues, type Values } from '../../core/schema';
import { storageChoices } from '../../forms/choices';
import { noteChange, runChange, type Row } from '../../forms/data';
import { openPanel } from '../../forms/panel';
import type { FormSpec } from '../../forms/use-form';
import { ask, confirm } from '../../ui/dialog';
import type { MenuItem } from '../../ui/menu';
import { notify, notifyError } from '../../ui/notices';
import { bound, previewed } from '../../ui/preview';
import { t as common } from '../../texts/common';
import { t } from '../../texts/guest';
import { t as hardware } from '../../texts/hardware';
import { addressOf, configForm, fieldsOf, methodOf, settingRefusal, type GuestConfig } from './guest-config';
import { partsIn, titleOf } from './guest-describe';
import { addingForm, attachForm, formatInput, mediumInput, type Offers } from './guest-devices';
import { growForm } from './guest-grow';
import { shutdownCure } from './guest-shutdown-cure';

const change = (guest: Guest, params: Values) => requestGuest(guest, 'PUT', '/config', params);
const readConfig = async (guest: Guest) => toValues(await configForm(guest).reread());
const readInEffect = async (guest: Guest) =>
    toValues(await requestGuest<Row>(guest, 'GET', '/config', { current: 1 }));

async function destroyVolume(guest: Guest, name: string, volume: string): Promise<void> {
    const title = t('deleteVolume', { name: titleOf(name) });
    const remove = async (params: Params) => {
        const { digest, [name]: now } = await readConfig(guest);
        if (now !== volume) throw new Error(hardware('changedMeanwhile'));
        return requestGuest(guest, 'PUT', '/config', { ...params, delete: name, digest });
    };
    const preview = previewed({ calls: [remove], name: guest.name });
    if (await confirm({ title, verb: common('delete'), ...preview }))
        await runChange(`${common('delete')} · ${volume}`, remove(bound(preview)));
}

/** Restores every setting that differs. A CD drive that returns joins the boot order, so that needs a second step. */
async function restore(guest: Guest, before: Values, after: Values, name: string): Promise<void> {
    const back = restoring(fieldsOf(guest), before, after) ?? {};
    // The removal of a cloud-init drive deletes its volume.
    if (isCloudInit(before[name])) back[name] = `${before[name].split(':')[0]}:cloudinit`;
    await change(guest, { ...back, digest: after.digest });
    const { boot = '', digest } = await readConfig(guest);
    if (before.boot && boot !== before.boot) await change(guest, { boot: before.boot, digest });
}

async function mayRestore(guest: Guest, config: Values, name: string): Promise<boolean> {
    const { bridge, tag } = partsIn(guest, name, config[name]);
    const storage = ownDisks({ [name]: config[name] })[0]?.volume.split(':')[0];
    const network = bridge && (await pathOfBridge(bridge, tag));
    const boot = config.boot?.split(/[=;]/).includes(name) ? config.boot : undefined;
    return !lacksOn(guest, 'PUT ~/config', { [name]: config[name], boot, storage, network });
}

/** The device returns, but the file systems and connections on it do not. The notice stays until it is closed. */
async function restoreUnplugged(label: string, title: string, restoration: Promise<void>): Promise<void> {
    try {
        await restoration;
        notify(hardware('undoNeedsRestart', { title }), { warned: true });
    } catch (error) {
        notifyError(error, label);
    }
    noteChange();
}

function describeUnplug(name: string, value: string): string {
    if (isDisk(name) && !isCd(value)) return hardware('unplugDisk');
    return hardware(name.startsWith('net') ? 'unplugCard' : 'unplugDevice');
}

/**
 * A detached disk stays as an unused volume, so the removal can be undone. It asks without the rights for that,
 * and before it takes a device from a running guest.
 */
async function removeDevice(guest: Guest, config: GuestConfig, name: string, verb: string): Promise<void> {
    const { values, pending } = config;
    const title = titleOf(name, values[name]);
    const label = `${verb} · ${title}`;
    const isUndoable = await mayRestore(guest, values, name);
    const inEffect = { ...values, ...pending, hotplug: (pending.hotplug ?? values.hotplug) || '1' };
    const unplugs = guest.status !== 'stopped' && isUnpluggable(guest.type, inEffect, name);
    const text = [unplugs && describeUnplug(name, values[name]), !isUndoable && hardware('noUndo')]
        .filter(Boolean)
        .join(' ');
    const mayWait = unplugs && guest.type === 'qemu' && isAtollAt(guest.site);
    const choice = mayWait && { verb: hardware('atNextStart'), otherVerb: verb, harmless: true };
    const answer = text ? await ask({ title: `${label}?`, verb, text, ...choice }) : new FormData();
    if (!answer) return;
    if (mayWait && !answer.has('other')) {
        const revert = () => void runChange(`${common('undo')} · ${label}`, change(guest, { revert: name }));
        const removal = change(guest, { delete: name, defer: name });
        await runChange(`${label} · ${hardware('atNextStart')}`, removal, revert);
        return;
    }
    let [before, after, wasUnplugged] = [values, values, false];
    const remove = async () => {
        before = await readConfig(guest);
        await change(guest, { delete: name, digest: before.digest });
        after = await readConfig(guest);
        wasUnplugged = unplugs && !(await readInEffect(guest))[name];
    };
    const undo = () => {
        const [undoLabel, restoration] = [
            `${common('undo')} · ${label}`,
            restore(guest, before, after, name),
        ];
        void (wasUnplugged
            ? restoreUnplugged(undoLabel, title, restoration)
            : runChange(undoLabel, restoration));
    };
    await runChange(label, remove(), isUndoable ? undo : undefined);
}

async function enrollKeys(guest: Guest): Promise<void> {
    const label = hardware('enrollKeys');
    if (!(await confirm({ title: `${label}?`, verb: common('add'), text: hardware('enrollKeysRisk') })))
        return;
    await runChange(label, requestGuest(guest, 'POST', '/enroll-efi-keys'));
}

export function deviceMenu(guest: Guest, config: GuestConfig, name: string): MenuItem[] {
    const value = config.values[name];
    if (!value || !isDevice(name)) return [];
    const refusal = settingRefusal(guest, name, value);
    const own: Partial<Record<string, GuestMethod>> = {
        grow: 'PUT ~/resize',
        move: guest.type === 'qemu' ? 'POST ~/move_disk' : 'POST ~/move_volume',
    };
    const opens = (action: string, icon: MenuItem['icon'], label = t.known(action)): MenuItem => ({
        icon,
        label,
        refusal: own[action] ? lacksOn(guest, own[action]) : refusal,
        run: () => openPanel({ action, for: name }),
    });
    if (isUnused(name)) {
        const run = () => destroyVolume(guest, name, value);
        return [
            opens('attach', 'plus'),
            { icon: 'trash', label: common('delete'), destroys: true, refusal, run },
        ];
    }
    const hasData = ownDisks({ [name]: value }).length > 0;
    const label = t(hasData ? 'detach' : 'remove');
    const run = () => removeDevice(guest, config, name, label);
    const lacksNewKeys = value.includes('pre-enrolled-keys=1') && !value.includes('ms-cert=2023k');
    const enroll: MenuItem = {
        icon: 'plus',
        label: hardware('enrollKeys'),
        refusal:
            lacks('POST /nodes/{node}/qemu/{vmid}/enroll-efi-keys', addressOf(guest)) ??
            (guest.status === 'running' ? hardware('enrollKeysStopped') : undefined),
        run: () => enrollKeys(guest),
    };
    return [
        ...(lacksNewKeys ? [enroll] : []),
        ...(isCd(value) ? [opens('medium', 'cd')] : []),
        ...(hasData && !/^(efidisk|tpmstate)/.test(name) ? [opens('grow', 'expand')] : []),
        ...(hasData
            ? [opens('move', 'move', guest.type === 'qemu' ? hardware('moveOrConvert') : t('move'))]
            : []),
        ...(name === 'rootfs' ? [] : [{ icon: 'x', label, refusal, run } as const]),
    ];
}

function moveForm(guest: Guest, name: string, value: string): Omit<FormSpec, 'title'> {
    const isVm = guest.type === 'qemu';
    const storage = ownDisks({ [name]: value })[0]?.volume.split(':')[0] ?? '';
    const hasFormats = isVm && !/^(efidisk|tpmstate)/.test(name);
    const format = formatInput(guest, 'storage');
    return {
        ...(hasFormats && format),
        verb: t('move'),
        method: methodOf(guest, 'POST', isVm ? '/move_disk' : '/move_volume'),
        fixed: { ...addressOf(guest), [isVm ? 'disk' : 'volume']: name },
        initial: { storage, ...(hasFormats && { format: 'qcow2' }) },
        only: ['storage', ...(hasFormats ? ['format'] : []), 'delete', 'bwlimit'],
        first: ['storage', 'format', 'delete'],
        labels: { storage: hardware('targetStorage'), delete: hardware('deleteSource') },
        help: { storage: '', format: '', delete: hardware('deleteSourceHelp') },
        choices: { storage: storageChoices(guest.node, isVm ? 'images' : 'rootdir') },
        notes: (values, set) => [
            values.storage === storage &&
                (values.format ?? formatOfDisk(value)) === formatOfDisk(value) && {
                    text: hardware(hasFormats ? 'samePlaceAndFormat' : 'samePlace'),
                    tone: 'info',
                    blocks: true,
                },
            ...(hasFormats ? format.notes!(values, set) : []),
            !isVm &&
                guest.status !== 'stopped' && {
                    text: hardware('moveNeedsShutdown'),
                    cure: shutdownCure(guest),
                    blocks: true,
                    leads: true,
                },
        ],
    };
}

/** Returns the form for ?action=ACTION&for=NAME. */
export function actionForm(
    guest: Guest,
    config: GuestConfig,
    offers: Offers,
    action: string,
    name: string,
): FormSpec | undefined {
    const value = config.values[name];
    if (!isDevice(name) || !value) return undefined;
    const title = `${t.known(action)} · ${titleOf(name, value)}`;
    if (action === 'attach') return addingForm(guest, config, title, attachForm(guest, config, name));
    if (action === 'grow') return { title, ...growForm(guest, name, value) };
    if (action === 'move') return { title, ...moveForm(guest, name, value) };
    if (action !== 'medium') return undefined;
    const iso = partsIn(guest, name, value).file?.replace(/^none$/, '') ?? '';
    return {
        ...configForm(guest),
        ...mediumInput(guest, offers),
        title,
        current: { ...config.values, iso },
        errorsAt: { [name]: 'iso' },
        toRequest: (values) => ({ [name]: values.iso === iso ? value : withMedium(value, values.iso) }),
    };
}
