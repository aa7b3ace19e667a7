// The form that launches a guest from the chosen image. The node applies the preset.
import { call, describeError, request } from '../app/api';
import { refresh } from '../app/live';
import { may, permissions } from '../app/rights';
import { go } from '../app/router';
import { stored } from '../app/settings';
import { useCall, useLoad } from '../app/use-api';
import {
    fileOf,
    isDriverIso,
    kindOfImage,
    passwordOf,
    presetOfIso,
    presetValues,
    proposeName,
} from '../core/gallery';
import type { GuestKind, ImageKind } from '../core/gallery';
import { isOn, toText, type Values } from '../core/schema';
import type { Option } from '../core/choice';
import { bridgeChoices, storageChoices, volumeChoice } from '../forms/choices';
import { runChange } from '../forms/data';
import { FormPage, type FormGroup } from '../forms/form';
import { Input, type InputProps } from '../forms/input';
import { openPanel } from '../forms/panel';
import { schemaOf } from '../forms/schema';
import type { FormNote, FormState } from '../forms/use-form';
import type { Api } from '../gen/api';
import { Note } from '../ui/note';
import { Loaded } from '../ui/parts';
import { t } from '../texts/gallery';
import { storageFor, type Stock } from './create';
import { followLaunch } from './guest-launch';

const PASSWORD_LENGTH = 16;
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
    /** Why the node cannot download the image. */
    offline?: unknown;
}

const nameInput = ({ kind }: Choice) => (kind === 'vm' ? 'name' : 'hostname');
const keyInput = ({ kind }: Choice) => (kind === 'vm' ? 'sshkeys' : 'ssh-public-keys');
const methodOf = ({ kind }: Choice) => `POST /nodes/{node}/launch/${kind === 'vm' ? 'qemu' : 'lxc'}`;
const isWindows = (values: Values) => values.preset?.startsWith('windows') ?? false;

/** A user who may create guests only in pools gets the first of them. */
export function neededPool(vmid: string): string {
    if (may(`/vms/${vmid}`, 'VM.Allocate')) return '';
    const paths = Object.keys(permissions.value ?? {});
    return (
        paths.find((path) => path.startsWith('/pool/') && may(path, 'VM.Allocate'))?.slice('/pool/'.length) ??
        ''
    );
}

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

/** The values that the guest gets for the inputs that the request leaves out. */
function implied(facts: Facts, values: Values): Values {
    const preset = facts.presets.find(({ type, id }) => type === facts.kind && id === values.preset);
    const { storage, drivers, password } = values;
    const cloudinit = facts.imageKind === 'iso' ? '' : '1';
    const all = presetValues(preset?.settings ?? [], { storage, drivers, password, cloudinit });
    if ((values.ostype || all.ostype)?.startsWith('w')) all.localtime = '1';
    const { fields } = schemaOf(methodOf(facts));
    return Object.fromEntries(Object.entries(all).filter(([name]) => Object.hasOwn(fields, name)));
}

function initialOf(facts: Facts, edits: Values): Values {
    const proposed = propose(facts, edits);
    return { ...implied(facts, { ...proposed, ...edits }), ...proposed };
}

/** The node applies the preset, so the request has only what differs. An emptied input means the API's default. */
function withoutImplied(facts: Facts, values: Values): Values {
    const { fields } = schemaOf(methodOf(facts));
    const differences = Object.entries(implied(facts, values)).map(([name, value]) => {
        const wanted = values[name] || toText(fields[name].default);
        return [name, wanted === value ? '' : wanted];
    });
    return { ...values, ...Object.fromEntries(differences) };
}

function storageOptions({ kind, stock }: Choice) {
    return storageChoices(stock.node, kind === 'vm' ? 'images' : 'rootdir');
}

function storagesOf(facts: Facts): string[] {
    return storageOptions(facts).map((choice) => (typeof choice === 'string' ? choice : choice.value));
}

function groupsOf(facts: Facts): FormGroup[] {
    const size = ['cores', 'memory', 'disk-size', 'storage'];
    const pool = neededPool(facts.vmid) ? ['pool'] : [];
    if (facts.imageKind === 'iso') {
        return [
            { title: t('general'), names: ['name', ...pool, 'image', 'preset', 'drivers'] },
            { title: t('size'), names: size },
        ];
    }
    const general = {
        title: t('general'),
        names: [nameInput(facts), ...pool, ...(facts.imageKind === 'oci' ? ['image'] : [])],
    };
    const login = {
        title: t('login'),
        names: [keyInput(facts), ...(facts.kind === 'ct' ? ['password'] : [])],
    };
    return [
        general,
        { title: t('size'), names: [...size, 'bridge'] },
        ...(facts.imageKind === 'oci' ? [] : [login]),
    ];
}

function absentOf(facts: Facts, values: Values): string[] {
    const hasNoLogin = facts.imageKind === 'iso' || facts.imageKind === 'oci';
    return [...(isWindows(values) ? [] : ['drivers']), ...(hasNoLogin ? [keyInput(facts)] : [])];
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

function notesOf(facts: Facts, values: Values, set: FormState['set']): (FormNote | false)[] {
    const upload = (label: string, content: string) => ({
        label,
        run: () => openPanel({ action: 'upload', for: content }),
    });
    const ownImage =
        facts.kind === 'vm' ? upload(t('uploadDisk'), 'import') : upload(t('uploadTemplate'), 'vztmpl');
    const isPrivileged = facts.kind === 'ct' && !isOn(values.unprivileged);
    const about = t.known(`preset ${values.preset}`);
    return [
        facts.offline !== undefined && {
            tone: 'bad',
            text: t('offline', { reason: describeError(facts.offline) }),
            cure: ownImage,
        },
        isWindows(values) &&
            !values.image && {
                tone: 'bad',
                blocks: true,
                text: t('needsIso'),
                cure: upload(t('uploadIso'), 'iso'),
            },
        isWindows(values) && driverNote(facts, values),
        isPrivileged ? privilegedNote(set) : !about.startsWith('preset ') && { tone: 'info', text: about },
    ];
}

/** A cloud image without a key or a password would let nobody in. */
async function launch(facts: Facts, method: string, params: Values): Promise<void> {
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

function Form(facts: Facts) {
    const { kind, stock, imageKind } = facts;
    const method = methodOf(facts);
    const isos = (wantsDrivers: boolean) =>
        stock.isos.filter((iso) => isDriverIso(iso) === wantsDrivers).map(volumeChoice);
    const named = facts.listed ? [{ value: facts.image, label: facts.listed.title! }] : [];
    const presets = facts.presets.filter(({ type }) => type === kind);
    return (
        <FormPage
            method={method}
            title={t('newOf', { title: titleOf(facts) })}
            verb={t('launch')}
            fixed={{ node: stock.node }}
            groups={groupsOf(facts)}
            initial={(edits) => initialOf(facts, edits)}
            toRequest={(values) => withoutImplied(facts, values)}
            absent={(values) => absentOf(facts, values)}
            hide={imageKind === 'iso' || imageKind === 'oci' ? [] : ['image']}
            choices={{
                preset: presets.map(({ id, title }) => ({ value: id!, label: title! })),
                storage: storageOptions(facts),
                ...(facts.bridges.length > 0 && { bridge: facts.bridges }),
                ...(imageKind === 'iso' && { image: [...named, ...isos(false)], drivers: isos(true) }),
            }}
            labels={{
                [nameInput(facts)]: t('name'),
                [keyInput(facts)]: t('key'),
                image: t(imageKind === 'oci' ? 'reference' : 'medium'),
                preset: t('system'),
                drivers: t('drivers'),
                'disk-size': t('diskSize'),
                storage: t('disksOn'),
                bridge: t('network'),
                password: t('rootPassword'),
            }}
            help={{
                ...Object.fromEntries(
                    [
                        'name',
                        'hostname',
                        'preset',
                        'drivers',
                        'disk-size',
                        'storage',
                        'bridge',
                        'cores',
                        'memory',
                    ].map((name) => [name, '']),
                ),
                image: imageKind === 'oci' ? t('referenceHelp') : '',
                [keyInput(facts)]: t(kind === 'vm' ? 'keyOrPassword' : 'keyHelp'),
                password: t('rootPasswordHelp'),
                unprivileged: '',
            }}
            effective={imageKind === 'iso' ? { image: t('noMedium'), drivers: t('noMedium') } : {}}
            controls={{ unprivileged: unprivilegedBox }}
            errorsAt={{ net0: 'bridge', ostemplate: 'image' }}
            notes={(values, set) => notesOf(facts, values, set)}
            send={(params) => launch(facts, method, params)}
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
        async () => needsDownload && call('GET /nodes/{node}/images/check', question),
    );
    const presets = useCall('GET /nodes/{node}/launch/presets', { node });
    const vmid = String(useCall('GET /cluster/nextid', {}).data ?? '');
    const bridges = useLoad(node, () => bridgeChoices(node)).data ?? [];
    return (
        <Loaded from={presets}>
            {(found) => (
                <Form
                    {...{ ...choice, imageKind, listed, vmid, bridges }}
                    presets={found}
                    offline={check.error}
                />
            )}
        </Loaded>
    );
}
