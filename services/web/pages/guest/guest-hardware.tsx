// The hardware of a VM, or the resources of a container, as cards.
import { call } from '../../app/api';
import { query } from '../../app/router';
import { useLoad } from '../../app/use-api';
import { bootDevices, bootOrder } from '../../core/guest/boot-order';
import {
    cardOf,
    isCd,
    isCloudInit,
    isDevice,
    isUnused,
    type HardwareCard,
} from '../../core/guest/guest-config';
import type { Guest } from '../../core/resource';
import type { Values } from '../../core/schema';
import { readBridges, volumeIds } from '../../forms/choices';
import { FormPanel } from '../../forms/form';
import { closePanel, openPanel, Split } from '../../forms/panel';
import { labelOf } from '../../forms/schema';
import type { FormSpec } from '../../forms/use-form';
import { Button } from '../../ui/button';
import { Icon, type IconName } from '../../ui/icon';
import { Menu, type MenuItem } from '../../ui/menu';
import { Note } from '../../ui/note';
import { Loaded } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { t as forms } from '../../texts/forms';
import { t as guestWords } from '../../texts/guest';
import { t } from '../../texts/hardware';
import { GuestAdvice } from './guest-advice';
import { configForm, revert, settingRefusal, useGuestConfig, type GuestConfig } from './guest-config';
import {
    describeBoot,
    describeDevice,
    describeMemory,
    describeProcessor,
    partsIn,
    titleOf,
} from './guest-describe';
import { actionForm, deviceMenu } from './guest-device-actions';
import { addingForm, deviceForms, type DeviceForm, type Offers } from './guest-devices';
import { editForm, MEMORY, PROCESSOR } from './guest-edit-forms';
import './guest-hardware.css';
import type { GuestProps } from './guest-tabs';

type Props = GuestProps & { config: GuestConfig };

/** One line of a card. */
interface Item {
    /** The settings that it shows. The first names it in the address. */
    names: string[];
    title: string;
    describe: (values: Values) => string;
}

const SYSTEM = ['bios', 'machine', 'boot', 'vga', 'scsihw'];
const CARDS: [card: HardwareCard, icon: IconName, empty?: Parameters<typeof t>[0]][] = [
    ['processor', 'chip'],
    ['memory', 'memory'],
    ['disks', 'storage', 'noDisks'],
    ['network', 'globe', 'noNetwork'],
    ['drives', 'cd', 'noDrives'],
    ['devices', 'plug', 'noDevices'],
    ['system', 'qemu'],
];

function itemsOf(guest: Guest, { values, pending }: GuestConfig, card: HardwareCard): Item[] {
    if (card === 'processor')
        return [
            { names: PROCESSOR, title: t('coresAndModel'), describe: (now) => describeProcessor(guest, now) },
        ];
    if (card === 'memory')
        return [{ names: MEMORY, title: labelOf('size'), describe: (now) => describeMemory(guest, now) }];
    const valueOf = (name: string) => values[name] || pending[name];
    const devices = Object.keys({ ...values, ...pending })
        .filter((name) => isDevice(name) && cardOf(name, valueOf(name)) === card)
        .sort(new Intl.Collator('en', { numeric: true }).compare)
        .sort(
            (a, b) =>
                Number(isUnused(a)) - Number(isUnused(b)) || Number(b === 'rootfs') - Number(a === 'rootfs'),
        );
    return [...(card === 'system' ? SYSTEM : []), ...devices].map((name) => ({
        names: [name],
        title: titleOf(name, valueOf(name)),
        describe: (now) => {
            if (name === 'boot') return describeBoot(now);
            return isDevice(name) && !now[name] ? '' : describeDevice(guest, name, now[name]);
        },
    }));
}

/** Returns the panel that a click on the item opens. */
function panelOf(name: string, value: string | undefined): Parameters<typeof openPanel>[0] | undefined {
    if (isUnused(name) || isCloudInit(value ?? '') || (isDevice(name) && !value)) return undefined;
    return isCd(value ?? '') ? { action: 'medium', for: name } : { edit: name };
}

/** A storage that cannot be listed proves nothing, so it causes no mark. */
function MissingMedium({ node, volume }: { node: string; volume: string }) {
    const [storage] = volume.split(':');
    const read = () => call('GET /nodes/{node}/storage/{storage}/content', { node, storage, content: 'iso' });
    const { data } = useLoad(`${node}/${volume}`, read);
    if (!data || data.some(({ volid }) => volid === volume)) return null;
    return <p class="warn">{t('missingIso')}</p>;
}

function Line({ guest, config, item }: Props & { item: Item }) {
    const { values, pending } = config;
    const [name] = item.names;
    const refusal = settingRefusal(guest, name, values[name] || pending[name]);
    const waiting = item.names.filter((key) => key in pending);
    const next = item.describe(values);
    const panel = panelOf(name, values[name]);
    const actions = deviceMenu(guest, config, name);
    const medium = isCd(values[name] ?? '') ? (partsIn(guest, name, values[name]).file ?? '') : '';
    return (
        <li data-name={name}>
            <div class="grow">
                <span class="muted">{item.title}</span>
                <p>{item.describe({ ...values, ...pending }) || t('notYet')}</p>
                {medium.includes(':iso/') && <MissingMedium node={guest.node} volume={medium} />}
            </div>
            {panel && (
                <Button
                    kind="bare"
                    icon="edit"
                    label={t('editItem', { title: item.names.length > 1 ? t(cardOf(name)) : item.title })}
                    refusal={refusal}
                    onClick={() => openPanel(panel)}
                />
            )}
            {actions.length > 0 && (
                <Menu label={forms('actionsFor', { name: item.title })} items={() => actions} />
            )}
            {waiting.length > 0 && (
                <div class="hardware-pending">
                    <span class="setting-pending grow">
                        {next ? t('afterStart', { value: next }) : t('removedAfterStart')}
                    </span>
                    <Button
                        icon="restart"
                        refusal={refusal}
                        onClick={() => void revert(guest, config, waiting)}
                    >
                        {guestWords('revert')}
                    </Button>
                </div>
            )}
        </li>
    );
}

function adders(guest: Guest, devices: DeviceForm[]): MenuItem[] {
    return devices.map(({ name, label, setting, sample }) => ({
        icon: 'plus',
        label,
        refusal: settingRefusal(guest, setting, sample),
        run: () => openPanel({ add: name }),
    }));
}

function AddButton({ title, items }: { title: string; items: MenuItem[] }) {
    const label = t('addTo', { title });
    if (items.length > 1) return <Menu label={label} icon="plus" items={() => items} />;
    return items.map(({ refusal, run }) => (
        <Button kind="bare" icon="plus" {...{ label, refusal }} onClick={run} />
    ));
}

function Cards({ guest, config, devices }: Props & { devices: DeviceForm[] }) {
    const cards = CARDS.filter(([card]) => guest.type === 'qemu' || !['drives', 'system'].includes(card));
    return (
        <div class="hardware">
            {cards.map(([card, icon, empty]) => {
                const items = itemsOf(guest, config, card);
                const addable = devices.filter(({ setting, sample }) => cardOf(setting, sample) === card);
                return (
                    <section class={`card hardware-${card}`} key={card}>
                        <header>
                            <Icon name={icon} />
                            <h2>{t(card)}</h2>
                            <AddButton title={t(card)} items={adders(guest, addable)} />
                        </header>
                        {items.length === 0 && empty && <p class="muted">{t(empty)}</p>}
                        {items.length > 0 && (
                            <ul>
                                {items.map((item) => (
                                    <Line key={item.names[0]} {...{ guest, config, item }} />
                                ))}
                            </ul>
                        )}
                    </section>
                );
            })}
        </div>
    );
}

function openForm({ guest, config }: Props, offers: Offers, devices: DeviceForm[]): FormSpec | undefined {
    const params = query.value;
    const device = devices.find(({ name }) => name === params.get('add'));
    if (device) return addingForm(guest, config, `${common('add')} · ${device.label}`, device.form);
    const name = params.get('edit') ?? '';
    const isShared = [...PROCESSOR, ...MEMORY].includes(name);
    const isSetting = isShared || (guest.type === 'qemu' && SYSTEM.includes(name));
    if (!isSetting && !(isDevice(name) && !isUnused(name) && config.values[name]))
        return actionForm(guest, config, offers, params.get('action') ?? '', params.get('for') ?? '');
    const title = isShared ? t(cardOf(name)) : titleOf(name, config.values[name]);
    return {
        ...configForm(guest),
        title,
        current: config.values,
        ...editForm(guest, name, config.values, offers.bridges),
    };
}

async function readOffers(node: string): Promise<Offers> {
    const [isos, bridges] = await Promise.all([volumeIds(node, 'iso'), readBridges(node).catch(() => [])]);
    return { isos, bridges, loaded: true };
}

function Hardware({ guest, config }: Props) {
    const offers = useLoad(guest.node, () => readOffers(guest.node)).data ?? { isos: [], bridges: [] };
    const devices = deviceForms(guest, config, offers);
    const form = openForm({ guest, config }, offers, devices);
    const editBoot = {
        label: t('setBootOrder'),
        refusal: settingRefusal(guest, 'boot'),
        run: () => openPanel({ edit: 'boot' }),
    };
    const addEfiDisk = {
        label: t('addEfiDisk'),
        refusal: settingRefusal(guest, 'efidisk0'),
        run: () => openPanel({ add: 'efidisk0' }),
    };
    return (
        <Split panel={form && <FormPanel key={query.value.toString()} {...form} onClose={closePanel} />}>
            <div class="page">
                <div class="row">
                    <span class="grow warn">
                        {Object.keys(config.pending).length > 0 && guestWords('restartNeeded')}
                    </span>
                    <Menu
                        label={common('add')}
                        icon="plus"
                        kind="main"
                        text
                        items={() => adders(guest, devices)}
                    />
                </div>
                {config.values.bios === 'ovmf' && !config.values.efidisk0 && (
                    <Note text={t('noEfiDisk')} cure={addEfiDisk} />
                )}
                {guest.type === 'qemu' &&
                    bootOrder(config.values).length === 0 &&
                    bootDevices(config.values).length > 0 && (
                        <Note text={t('bootsNothing')} cure={editBoot} />
                    )}
                {guest.type === 'qemu' && <GuestAdvice guest={guest} />}
                <Cards {...{ guest, config, devices }} />
            </div>
        </Split>
    );
}

export default function GuestHardware({ guest }: GuestProps) {
    return (
        <Loaded from={useGuestConfig(guest)}>{(config) => <Hardware guest={guest} config={config} />}</Loaded>
    );
}
