// The form that launches a guest from the chosen image. The node applies the preset.
import { useRef } from 'preact/hooks';
import { ApiError, call, describeError, request } from '../../app/api';
import { neededPool } from '../../app/guest-pools';
import { refresh } from '../../app/live';
import { resourcesOf } from '../../app/resources';
import { may } from '../../app/rights';
import { go } from '../../app/router';
import { stored } from '../../app/settings';
import { useCall, useLoad } from '../../app/use-api';
import {
    fileOf,
    isDriverIso,
    kindOfImage,
    passwordOf,
    presetOfIso,
    proposeName,
} from '../../core/guest/gallery';
import type { GuestKind, ImageKind } from '../../core/guest/gallery';
import { isFolderType } from '../../core/guest/guest-config';
import { refusedSettings } from '../../core/network/interfaces';
import { furtherDisks, furtherInterfaces, readRows } from '../../core/guest/launch';
import { isOn, type Values } from '../../core/schema';
import { isOutsideNetwork } from '../../core/network/sdn';
import type { Option } from '../../core/choice';
import { bridgeChoices, readBridges, storageChoices, volumeChoice } from '../../forms/choices';
import { runChange } from '../../forms/data';
import { FormPage, type FormGroup } from '../../forms/form';
import { Input, type InputProps } from '../../forms/input';
import { openPanel } from '../../forms/panel';
import { labelOf, schemaOf } from '../../forms/schema';
import { coresNote, memoryNote, spaceNote } from '../../forms/size-notes';
import type { FormNote, FormSpec, FormState } from '../../forms/use-form';
import type { Api } from '../../gen/api';
import { Note } from '../../ui/note';
import { Loaded, Skeleton } from '../../ui/parts';
import { t as forms } from '../../texts/forms';
import { t } from '../../texts/gallery';
import { storageFor, type Stock } from './create';
import { Further, type Part } from './create-further';
import {
    advancedGroups,
    impliedValues,
    launchMethod,
    NOT_FOR_NEW_GUESTS,
    usePreviews,
    withoutImplied,
    type Previews,
} from './create-preset';
import { findRefusedSource, refusalNote } from '../storage/download-allow';
import { memoryBytes } from '../guest/guest-describe';
import { ksmBox } from '../guest/guest-ksm';
import { followLaunch } from '../guest/guest-launch';

const PASSWORD_LENGTH = 16;
const WITHOUT_HELP =
    'name hostname vmid pool preset drivers disk-size storage bridge vlan gateway cores memory start onboot ha-managed unprivileged cpu.cputype machine.type'.split(
        ' ',
    );
const CLOUD_INIT = /^(ci[a-z]+|nameserver|searchdomain)$/;
const SLOTS = 10;
const sshKey = stored('sshKey', '');

interface Choice {
    kind: GuestKind;
    stock: Stock;
    image: string;
    preset: string;
}

interface Facts extends Choice {
    imageKind: ImageKind;
    /** The row of the catalogue. */
    listed?: Stock['images'][number];
    presets: Api['GET /nodes/{node}/launch/presets']['out'];
    vmid: string;
    bridges: Option[];
    /** The bridges and vnets that take no VLAN. */
    untagged: string[];
    previews: Previews;
    needsDownload: boolean;
    /** Why the node cannot download the image. */
    offline?: unknown;
    /** Offers to allow the address of the image's server. */
    refusal?: FormNote;
}

const nameInput = ({ kind }: Choice) => (kind === 'vm' ? 'name' : 'hostname');
const keyInput = ({ kind }: Choice) => (kind === 'vm' ? 'sshkeys' : 'ssh-public-keys');
const starts = (values: Values) => isOn(values.start || '1');
const isWindows = (values: Values) => values.preset?.startsWith('windows') ?? false;

function propose(facts: Facts, edits: Values): Values {
    const { kind, stock, imageKind } = facts;
    const windowsIso =
        facts.preset === 'windows-11' && stock.isos.find((iso) => presetOfIso(iso) === facts.preset);
    const image = facts.image || windowsIso || '';
    const ofImage = facts.listed?.preset ?? (imageKind === 'iso' && presetOfIso(image));
    const presets = facts.presets.filter(({ type }) => type === kind);
    const preset = presets.find(({ id }) => id === (edits.preset || facts.preset || ofImage)) ?? presets[0];
    return {
        vmid: facts.vmid,
        pool: neededPool(facts.vmid),
        image,
        preset: preset.id!,
        [nameInput(facts)]: proposeName(edits.image ?? image, preset.id!, edits.vmid ?? facts.vmid),
        cores: String(preset.cores),
        memory: String(preset.memory),
        'disk-size': String(preset['disk-size']),
        storage: storagesOf(facts)[0] ?? '',
        bridge: (facts.bridges.find(({ value }) => value === 'vmbr0') ?? facts.bridges.at(0))?.value ?? '',
        drivers: stock.isos.find(isDriverIso) ?? '',
        [keyInput(facts)]: kind === 'vm' ? encodeURIComponent(sshKey.value) : sshKey.value,
    };
}

function implied(facts: Facts, values: Values): Values {
    return impliedValues(facts.kind, facts.previews(values)?.data, values);
}

function initialOf(facts: Facts, edits: Values): Values {
    const proposed = propose(facts, edits);
    return { ...implied(facts, { ...proposed, ...edits }), ...proposed };
}

function requestOf(facts: Facts, values: Values): Values {
    const preset = facts.previews(values)?.data;
    const isFolder = (storage: string) =>
        resourcesOf('storage').some(({ name, plugintype }) => name === storage && isFolderType(plugintype));
    return {
        ...withoutImplied(facts.kind, implied(facts, values), values),
        ...(preset && furtherDisks(preset, readRows(values.disks), isFolder)),
        ...(preset && furtherInterfaces(preset, readRows(values.interfaces))),
    };
}

/** Only cloud-init can give a VM its address. */
function takesAddress(facts: Facts, values: Values): boolean {
    return facts.kind === 'ct' || Boolean(facts.previews(values)?.data?.ipconfig0);
}

function storageOptions({ kind, stock }: Choice) {
    return storageChoices(stock.node, kind === 'vm' ? 'images' : 'rootdir');
}

function storagesOf(facts: Facts): string[] {
    return storageOptions(facts).map((choice) => (typeof choice === 'string' ? choice : choice.value));
}

function groupsOf(facts: Facts): FormGroup[] {
    const { imageKind, kind } = facts;
    const image = { iso: ['image', 'preset', 'drivers'], oci: ['image'] }[imageKind as string] ?? [];
    const login = { title: t('login'), names: [keyInput(facts), ...(kind === 'ct' ? ['password'] : [])] };
    return [
        { title: t('general'), names: [nameInput(facts), 'display-name', 'vmid', ...image, 'pool', 'tags'] },
        { title: t('size'), names: ['cores', 'memory', 'disk-size', 'storage', 'disks'] },
        { title: t('network'), names: ['bridge', 'vlan', 'address', 'gateway', 'interfaces'] },
        ...(image.length > 0 ? [] : [login]),
        { title: t('starting'), names: ['start', 'onboot', 'ha-managed'] },
    ];
}

function absentOf(facts: Facts, values: Values): string[] {
    const hasNoLogin = facts.imageKind === 'iso' || facts.imageKind === 'oci';
    const cloudInit = Object.keys(schemaOf(launchMethod(facts.kind)).fields).filter((name) =>
        CLOUD_INIT.test(name),
    );
    return [
        ...(isWindows(values) ? [] : ['drivers']),
        ...(hasNoLogin ? [keyInput(facts)] : []),
        ...(facts.imageKind === 'iso' ? cloudInit : []),
        ...(takesAddress(facts, values) ? [] : ['address', 'gateway']),
        ...(facts.untagged.includes(values.bridge) ? ['vlan'] : []),
        ...(may('POST /cluster/ha/resources') ? [] : ['ha-managed']),
    ];
}

function furtherInputs(
    facts: Facts,
): Pick<FormSpec, 'extra' | 'errorsAt'> & Required<Pick<FormSpec, 'controls'>> {
    const text = { type: 'string', required: true } as const;
    const disk: Part[] = [
        { name: 'size', label: t('diskSize'), field: { type: 'number', required: true } },
        { name: 'storage', label: t('disksOn'), field: text, choices: storageOptions(facts) },
        ...(facts.kind === 'ct' ? [{ name: 'path', label: labelOf('mp.mp'), field: text }] : []),
    ];
    const link: Part[] = [
        {
            name: 'bridge',
            label: t('network'),
            field: text,
            choices: facts.bridges.length > 0 ? facts.bridges : undefined,
        },
        { name: 'vlan', label: labelOf('vlan'), field: { type: 'integer' }, effective: t('noVlan') },
    ];
    const address: Part = {
        name: 'address',
        label: t('address'),
        field: { type: 'string' },
        effective: 'DHCP',
    };
    const slots = (stems: string[], input: string) =>
        stems.flatMap((stem) => Array.from({ length: SLOTS }, (_, index) => [stem + index, input]));
    return {
        extra: { disks: { type: 'string' }, interfaces: { type: 'string' } },
        controls: {
            disks: (input, { storage }) => (
                <Further
                    {...input}
                    parts={disk}
                    verb={t('addDisk')}
                    fresh={{ size: '8', storage, path: '' }}
                />
            ),
            interfaces: (input, values) => (
                <Further
                    {...input}
                    parts={takesAddress(facts, values) ? [...link, address] : link}
                    verb={t('addInterface')}
                    fresh={{ bridge: values.bridge }}
                />
            ),
        },
        errorsAt: {
            ...Object.fromEntries([
                ...slots(['scsi', 'sata', 'mp'], 'disks'),
                ...slots(['net', 'ipconfig'], 'interfaces'),
            ]),
            scsi0: 'disk-size',
            sata0: 'disk-size',
            rootfs: 'disk-size',
            net0: 'bridge',
            ipconfig0: 'address',
            ostemplate: 'image',
        },
    };
}

function driverNote({ stock: { node, images } }: Facts, values: Values): FormNote {
    if (values.drivers) return { tone: 'info', text: t('useDrivers') };
    const storage = storageFor(node, 'iso');
    const image = images.find(({ id, kind }) => kind === 'iso' && isDriverIso(id!))?.id;
    if (!storage || !image) return { text: t('needsDrivers') };
    const method = 'POST /nodes/{node}/storage/{storage}/download-image';
    const run = () => void runChange(t('getDrivers'), call(method, { node, storage, image, kind: 'iso' }));
    return { text: t('needsDrivers'), cure: { label: t('getDrivers'), run } };
}

function privilegedNote(set: FormState['set']): FormNote {
    return {
        text: t('privileged'),
        cure: { label: t('makeUnprivileged'), run: () => set('unprivileged', '1') },
    };
}

/** The notes are out of sight at the end of "Advanced", so the box has a warning of its own. */
function unprivilegedBox(input: InputProps) {
    return (
        <div class="input-wide stack">
            <Input {...input} />
            {!isOn(input.value) && <Note text={t('unprivilegedHelp')} />}
        </div>
    );
}

function sizeNotes({ kind, stock: { node } }: Facts, values: Values): (FormNote | false)[] {
    const disks = [{ storage: values.storage, size: values['disk-size'] }, ...readRows(values.disks)];
    const gibOn = (name: string) =>
        disks.reduce((sum, { storage, size }) => sum + (storage === name ? Number(size) : 0), 0);
    const memory = memoryBytes(values.memory);
    return [
        coresNote(node, Number(values.cores) * Number(values.sockets || 1)),
        memoryNote(node, memory, kind === 'vm' && starts(values) ? memory : 0),
        ...[...new Set(disks.map(({ storage }) => storage))].map((storage) =>
            spaceNote(node, storage, gibOn(storage), storage === values.storage ? 'storage' : 'disks'),
        ),
    ];
}

function notesOf(facts: Facts, values: Values, set: FormState['set']): (FormNote | false)[] {
    const upload = (label: string, content: string) => ({
        label,
        run: () => openPanel({ action: 'upload', for: content }),
    });
    const ownImage =
        facts.kind === 'vm' ? upload(t('uploadDisk'), 'import') : upload(t('uploadTemplate'), 'vztmpl');
    const isPrivileged = facts.kind === 'ct' && !isOn(values.unprivileged);
    const about = t.known(`preset ${values.preset}`);
    const { error } = facts.previews(values) ?? {};
    return [
        error !== undefined && facts.offline === undefined && { tone: 'bad', text: describeError(error) },
        facts.refusal ??
            (facts.offline !== undefined && {
                tone: 'bad',
                text: t('offline', { reason: describeError(facts.offline) }),
                cure: ownImage,
            }),
        isWindows(values) &&
            !values.image && {
                tone: 'bad',
                blocks: true,
                text: t('needsIso'),
                cure: upload(t('uploadIso'), 'iso'),
            },
        isOutsideNetwork(values.gateway ?? '', values.address ?? '') && { text: t('foreignGateway') },
        ...sizeNotes(facts, values),
        isWindows(values) && driverNote(facts, values),
        isPrivileged ? privilegedNote(set) : !about.startsWith('preset ') && { tone: 'info', text: about },
    ];
}

/** A cloud image without a key or a password would let nobody in. */
async function launch(facts: Facts, method: string, params: Values, values: Values): Promise<void> {
    if (facts.kind === 'ct' && readRows(values.disks).some(({ path }) => !path))
        throw new ApiError(400, forms('incomplete'), { disks: t('needsPath') });
    const hasCloudInit = facts.kind === 'vm' && facts.imageKind !== 'iso';
    const needsPassword = hasCloudInit && !params.sshkeys && !params.cipassword && !params.cicustom;
    const password = needsPassword
        ? passwordOf(crypto.getRandomValues(new Uint8Array(PASSWORD_LENGTH)))
        : undefined;
    const answer = await request(method, { ...params, cipassword: password ?? params.cipassword });
    const key = params[keyInput(facts)];
    if (key) sshKey.value = facts.kind === 'vm' ? decodeURIComponent(key) : key;
    await refresh();
    go(`/guest/${params.vmid}`, { replace: true });
    const user = hasCloudInit ? params.ciuser || facts.listed?.user : undefined;
    void followLaunch(answer, {
        user,
        password,
        usesSsh: hasCloudInit && Boolean(key),
        hasAddress: facts.imageKind !== 'iso',
    });
}

function titleOf({ image, preset, imageKind, listed }: Facts): string {
    if (listed || image) return listed?.title ?? fileOf(image);
    return imageKind === 'oci' ? t('oci') : t(preset === 'windows-11' ? 'windows' : 'otherIso');
}

function textsOf(facts: Facts): Pick<FormSpec, 'labels' | 'help' | 'effective'> {
    const { kind, imageKind } = facts;
    const fromImage = Object.fromEntries(
        ['ostype', 'arch', 'entrypoint'].map((name) => [name, t('fromImage')]),
    );
    return {
        labels: {
            [nameInput(facts)]: t('name'),
            [keyInput(facts)]: t('key'),
            image: t(imageKind === 'oci' ? 'reference' : 'medium'),
            preset: t('system'),
            drivers: t('drivers'),
            'disk-size': t('diskSize'),
            storage: t('disksOn'),
            disks: t('furtherDisks'),
            bridge: t('network'),
            address: t('address'),
            interfaces: t('furtherInterfaces'),
            password: t('rootPassword'),
            start: t('startNow'),
        },
        help: {
            ...Object.fromEntries(WITHOUT_HELP.map((name) => [name, ''])),
            image: imageKind === 'oci' ? t('referenceHelp') : '',
            address: t('addressHelp'),
            tags: t('tagsHelp'),
            [keyInput(facts)]: t(kind === 'vm' ? 'keyOrPassword' : 'keyHelp'),
            password: t('rootPasswordHelp'),
            efidisk0: t('firmwareVolumeHelp'),
            tpmstate0: t('firmwareVolumeHelp'),
        },
        effective: (values) => ({
            scsihw: implied(facts, values).scsihw,
            vlan: t('noVlan'),
            address: 'DHCP',
            pool: t('noPool'),
            ...(imageKind === 'iso' && { image: t('noMedium'), drivers: t('noMedium') }),
            ...(kind === 'ct' && fromImage),
        }),
    };
}

function Form(given: Omit<Facts, 'previews'>) {
    const { kind, stock, imageKind } = given;
    const facts = { ...given, previews: usePreviews(kind, stock.node) };
    const hasPreset = useRef(false);
    hasPreset.current ||= facts.previews(propose(facts, {})) !== undefined;
    if (!hasPreset.current) return <Skeleton />;
    const method = launchMethod(kind);
    const further = furtherInputs(facts);
    const isos = (wantsDrivers: boolean) =>
        stock.isos.filter((iso) => isDriverIso(iso) === wantsDrivers).map(volumeChoice);
    const named = facts.listed ? [{ value: facts.image, label: facts.listed.title! }] : [];
    const presets = facts.presets.filter(({ type }) => type === kind);
    return (
        <FormPage
            method={method}
            title={t('newOf', { title: titleOf(facts) })}
            verbFor={(values) => t(starts(values) ? 'launch' : 'createOnly')}
            fixed={{ node: stock.node }}
            facts={{ download: facts.needsDownload ? '1' : '', pull: imageKind === 'oci' ? '1' : '' }}
            groups={groupsOf(facts)}
            initial={(edits) => initialOf(facts, edits)}
            toRequest={(values) => requestOf(facts, values)}
            spread={kind === 'vm' ? ['cpu', 'machine', 'boot'] : []}
            advancedGroups={(names) => advancedGroups(kind, names)}
            absent={(values) => absentOf(facts, values)}
            hide={[...NOT_FOR_NEW_GUESTS, ...(imageKind === 'iso' || imageKind === 'oci' ? [] : ['image'])]}
            choices={{
                preset: presets.map(({ id, title }) => ({
                    value: id!,
                    label: t.has(`title ${id}`) ? t.known(`title ${id}`) : title!,
                })),
                storage: storageOptions(facts),
                ...(facts.bridges.length > 0 && { bridge: facts.bridges }),
                ...(imageKind === 'iso' && { image: [...named, ...isos(false)], drivers: isos(true) }),
            }}
            {...textsOf(facts)}
            {...further}
            controls={{
                ...further.controls,
                unprivileged: unprivilegedBox,
                'allow-ksm': (input, { pool }) => ksmBox(input, pool),
            }}
            notes={(values, set) => notesOf(facts, values, set)}
            send={(params, values) => launch(facts, method, params, values)}
            result={() => null} // the guest's page reports the end, not a notice
            onCancel={() => go(`/create/${kind}?node=${stock.node}`)}
        />
    );
}

export function LaunchForm(choice: Choice) {
    const { kind, image, stock } = choice;
    const { node } = stock;
    const listed = stock.images.find((row) => row.id === image && (row.kind === 'ct') === (kind === 'ct'));
    const imageKind = listed?.kind === 'iso' ? 'iso' : kindOfImage(kind, image);
    const needsDownload = listed ? !listed.volid : imageKind === 'catalogue';
    const question = { node, image, kind: listed?.kind ?? kind };
    const check = useLoad(
        `${node} ${needsDownload}`,
        async () =>
            needsDownload &&
            may('GET /nodes/{node}/images/check') &&
            call('GET /nodes/{node}/images/check', question),
    );
    const isOffline = check.error !== undefined;
    const refused = useLoad(
        `${node} ${isOffline}`,
        async () => isOffline && findRefusedSource(node, image, kind === 'ct'),
    ).data;
    const presets = useCall('GET /nodes/{node}/launch/presets', { node });
    const vmid = String(useCall('GET /cluster/nextid', {}).data ?? '');
    const bridges = useLoad(node, () => bridgeChoices(node)).data ?? [];
    const untagged = (useLoad(node, () => readBridges(node)).data ?? [])
        .filter((bridge) => refusedSettings(bridge).includes('tag'))
        .map(({ iface }) => iface);
    return (
        <Loaded from={presets}>
            {(found) => (
                <Form
                    {...{ ...choice, imageKind, listed, needsDownload, vmid, bridges, untagged }}
                    presets={found}
                    offline={check.error}
                    refusal={refused ? refusalNote(refused, check.reload) : undefined}
                />
            )}
        </Loaded>
    );
}
