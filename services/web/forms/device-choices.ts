// What a node offers to a VM: processor models, machine types, and PCI and USB devices.
import { call } from '../app/api';
import { may } from '../app/rights';
import type { Option } from '../core/choice';
import { t } from '../texts/forms';

const COMMON_MODELS = ['host', 'x86-64-v4', 'x86-64-v3', 'x86-64-v2-AES', 'x86-64-v2', 'kvm64'];
const VENDORS: Record<string, string> = { GenuineIntel: 'Intel', AuthenticAMD: 'AMD' };
const USB_HUB = 9;
const order = new Intl.Collator('en', { numeric: true });

/** The models that suit most clusters come first, each with a line that says when to take it. */
export async function cpuModels(node: string): Promise<Option[]> {
    const models = await call('GET /nodes/{node}/capabilities/qemu/cpu', { node });
    const rank = (name: string) => (COMMON_MODELS.includes(name) ? COMMON_MODELS.indexOf(name) : 99);
    return models
        .map(({ name = '', vendor = '', custom }) => {
            const maker = custom ? t('custom') : (VENDORS[vendor] ?? vendor.replace('default', ''));
            return { value: name, label: name, detail: rank(name) < 99 ? t.known(`cpu-${name}`) : maker };
        })
        .sort((a, b) => rank(a.value) - rank(b.value) || order.compare(a.value, b.value));
}

export function describeMachine(id: string): string {
    const [, kind, version] = /^(?:pc-)?(q35|i440fx|pc)(?:-(\d.*))?$/.exec(id || 'pc') ?? [];
    if (!kind) return id;
    return t(version ? 'machineFixed' : 'machineNewest', {
        kind: kind === 'q35' ? 'Q35' : 'i440FX',
        version,
    });
}

export async function machineTypes(node: string): Promise<Option[]> {
    const machines = await call('GET /nodes/{node}/capabilities/qemu/machines', { node });
    const fixed = machines.map(({ id = '' }) => id).sort((a, b) => order.compare(b, a));
    const option = (value: string, detail?: string) => ({ value, label: describeMachine(value), detail });
    return [option('q35', t('q35Detail')), option('pc', t('pcDetail')), ...fixed.map((id) => option(id))];
}

export async function pciDevices(node: string): Promise<Option[]> {
    if (!may('GET /nodes/{node}/hardware/pci', { node })) return [];
    const devices = await call('GET /nodes/{node}/hardware/pci', { node });
    return devices.map(({ id = '', iommugroup = -1, ...device }) => ({
        value: id,
        label: `${device.device_name ?? `${device.vendor}:${device.device}`} (${id})`,
        detail: [device.vendor_name, iommugroup < 0 ? t('noIommu') : t('iommuGroup', { group: iommugroup })]
            .filter(Boolean)
            .join(' · '),
    }));
}

/** Each device appears twice: as itself in any port, and as its port. */
export async function usbDevices(node: string): Promise<Option[]> {
    if (!may('GET /nodes/{node}/hardware/usb', { node })) return [];
    const devices = await call('GET /nodes/{node}/hardware/usb', { node });
    const options = devices
        .filter((device) => device.class !== USB_HUB)
        .flatMap(({ vendid, prodid, busnum, usbpath, manufacturer, product }) => {
            const [id, port] = [`${vendid}:${prodid}`, `${busnum}-${usbpath}`];
            const name = [manufacturer, product].filter(Boolean).join(' ') || id;
            const byPort = { value: port, label: t('usbPort', { port }), detail: t('usbNow', { name }) };
            return [
                { value: id, label: name, detail: t('usbAnyPort', { id }) },
                ...(usbpath ? [byPort] : []),
            ];
        });
    const spice = { value: 'spice', label: t('usbSpice') };
    return [...new Map(options.map((option) => [option.value, option])).values(), spice];
}
