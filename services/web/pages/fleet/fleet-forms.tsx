// The forms of fleets and desktop pools.
import { call, request } from '../../app/api';
import { guestMenu } from '../../app/guest-actions';
import { findGuest, resourcesOf } from '../../app/resources';
import { lacksOn } from '../../app/rights';
import { go } from '../../app/router';
import { useLookups } from '../../app/use-api';
import type { Option } from '../../core/choice';
import { sortResources } from '../../core/filter';
import { sourceOf, titleOf, type Fleet } from '../../core/fleet';
import { fileOf } from '../../core/guest/gallery';
import type { Params } from '../../core/request';
import { isGuest, type Guest } from '../../core/resource';
import { toValues, type Values } from '../../core/schema';
import { bridgeChoices, storageNames, volumeIds } from '../../forms/choices';
import { Parameter } from '../../forms/parameter';
import { Radios } from '../../forms/radios';
import type { FormNote, FormSpec } from '../../forms/use-form';
import { t as common } from '../../texts/common';
import { fleetTexts, t } from '../../texts/fleets';
import { t as things } from '../../texts/things';
import { previewed } from '../../ui/preview';
import { SchedulePreview } from '../backup/schedule-preview';
import { useDownloadNote } from './download-note';

const SCHEDULE = ['schedule', 'peak-spares', 'peak-minutes'];
const SEATS = [...SCHEDULE, 'idle-minutes', 'idle-action'];
const READINESS = ['ready-when', 'ready-after', 'ready-port', 'ready-command', 'ready-timeout'];
const UPDATES = ['batch', 'delete-first', 'keep-previous', 'keep-backups'];
const POLICY = ['nodes', 'ha', ...UPDATES, ...READINESS, 'owner', 'display-name', 'comment'];

interface Stock {
    images: (Option & { kind: string })[];
    bridges: Option[];
    /** Undefined until they are read. */
    groups?: string[];
    downloadNote: (kind: string, image?: string) => FormNote | undefined;
}

/** The lists only help, so a failed request leaves its list empty. */
async function readStock(node: string): Promise<Omit<Stock, 'downloadNote'>> {
    const [catalogue, disks, archives, bridges, groups] = await Promise.all([
        call('GET /nodes/{node}/images', { node }).catch(() => []),
        volumeIds(node, 'import'),
        volumeIds(node, 'vztmpl'),
        bridgeChoices(node).catch(() => []),
        call('GET /access/groups', {}).catch(() => undefined),
    ]);
    const images = [
        ...disks.map((value) => ({ value, label: fileOf(value), kind: 'vm' })),
        ...archives.map((value) => ({ value, label: fileOf(value), kind: 'ct' })),
        ...catalogue.map(({ id = '', title = id, kind = '' }) => ({ value: id, label: title, kind })),
    ].filter(({ kind }) => kind === 'vm' || kind === 'ct');
    return { images, bridges, groups: groups?.map(({ groupid = '' }) => groupid).sort() };
}

/** Returns a function, so that only an open form causes requests. */
export function useStock(): () => Stock {
    const lookUp = useLookups(readStock);
    const node = resourcesOf('node').find(({ status }) => status === 'online')?.node;
    const noteFor = useDownloadNote();
    return () => {
        const found = (node && lookUp(node)?.data) || { images: [], bridges: [] };
        const isListed = (image: string) => found.images.some(({ value }) => value === image);
        return {
            ...found,
            downloadNote: (kind, image = '') => (isListed(image) ? noteFor(kind, image) : undefined),
        };
    };
}

function sourceChoices({ images }: Stock): Option[] {
    const guests = sortResources(resourcesOf('qemu', 'lxc'), 'name')
        .filter((guest) => !lacksOn(guest as Guest, 'POST ~/clone'))
        .sort((a, b) => Number(!a.template) - Number(!b.template))
        .map(({ vmid, name, template }) => ({
            value: String(vmid),
            label: `${name} (${vmid})`,
            detail: t(template ? 'state-template' : 'ordinaryGuest'),
        }));
    const distinct = new Map(
        images.map(({ value, label }) => [value, { value, label, detail: `${t('image')} · ${value}` }]),
    );
    return [...guests, ...distinct.values()];
}

function guestOf(from = '') {
    return (
        findGuest(from) ??
        resourcesOf('qemu', 'lxc')
            .filter(isGuest)
            .find(({ name }) => name === from)
    );
}

function kindOf(from: string | undefined, { images }: Stock): string {
    const kinds = images.filter(({ value }) => value === from).map(({ kind }) => kind);
    return kinds.length > 0 && !kinds.includes('vm') ? 'ct' : 'vm';
}

function absentFor({
    template,
    from = template,
    guest,
    mode,
    schedule,
    'idle-minutes': idle,
}: Values): string[] {
    const source = guestOf(from);
    const isContainer = source ? source.type === 'lxc' : guest === 'ct';
    return [
        ...(isContainer ? ['idle-minutes', 'ready-command'] : []),
        ...(mode ? ['ha', 'delete-first'] : []),
        ...(isContainer && source ? ['sshkeys'] : []),
        ...(from && !source ? [] : ['guest', 'disk-size']),
        ...(schedule ? [] : SCHEDULE.slice(1)),
        ...(idle && mode === 'personal' ? [] : ['idle-action']),
    ];
}

function effectiveFor({ from, fleet }: Values): Values {
    const inherited = t(from && !guestOf(from) ? 'automatic' : 'asSource');
    return {
        ...Object.fromEntries(['cores', 'memory', 'storage', 'bridge'].map((name) => [name, inherited])),
        'name-pattern': fleet ? `${fleet}-?` : '',
        'display-name': fleet ?? '',
        'ready-when': t('automatic'),
        'ready-after': t('automatic'),
        'idle-minutes': t('never'),
        schedule: t('never'),
    };
}

function advancedGroups(names: string[]) {
    return [
        { title: t('desktops'), names: names.filter((name) => SEATS.includes(name)) },
        { title: t('members'), names: names.filter((name) => ![...SEATS, ...POLICY].includes(name)) },
        { title: t('operation'), names: names.filter((name) => POLICY.includes(name)) },
    ];
}

const wordsOf = (prefix: string, values: string[]) =>
    values.map((value) => ({ value, label: t.known(`${prefix}-${value}`) }));

const controls: FormSpec['controls'] = {
    mode: (input) => (
        <Radios
            {...input}
            options={wordsOf('mode', ['fresh', 'personal']).map((mode) => ({
                ...mode,
                detail: t.known(`about-${mode.value}`),
            }))}
        />
    ),
    schedule: (input) => (
        <div>
            <Parameter {...input} />
            <SchedulePreview schedule={input.value} />
        </div>
    ),
};

function sourceNote({ from }: Values): FormNote | undefined {
    const guest = guestOf(from);
    if (!guest || guest.template) return undefined;
    const { name } = guest;
    if (guest.type === 'qemu' || guest.status !== 'running')
        return { tone: 'info', text: t('staysEditable', { name }) };
    return { text: t('sourceRuns', { name }), blocks: true, cure: guestMenu([guest], ['shutdown']).at(0) };
}

const seatNotes: NonNullable<FormSpec['notes']> = (values, set) => {
    const count = Math.max(Number(values.spares) || 0, Number(values['peak-spares']) || 0);
    const cure = { label: t('raiseMax', { count }), run: () => set('max', String(count)) };
    return [
        Boolean(values.max) && count > Number(values.max) && { text: t('tooManySpares'), blocks: true, cure },
    ];
};

const neededBySchedule = ({ schedule }: Values) => (schedule ? ['peak-spares'] : []);

function sharedSpec(stock: () => Stock): Partial<FormSpec> {
    return {
        ...fleetTexts(),
        advancedGroups,
        controls,
        absent: absentFor,
        effective: (values) => ({ ...effectiveFor(values), protocol: t('protocol-browser') }),
        choices: { protocol: wordsOf('protocol', ['browser', 'spice', 'rdp']) },
        suggestions: ({ from, guest }) => ({
            from: sourceChoices(stock()),
            bridge: stock().bridges,
            group: stock().groups ?? [],
            storage: storageNames(
                undefined,
                guest === 'ct' || guestOf(from)?.type === 'lxc' ? 'rootdir' : 'images',
            ),
            schedule: [
                { value: 'mon..fri 07:30', label: t('beforeClass'), detail: 'mon..fri 07:30' },
                { value: '5,13,21:45', label: t('beforeShifts'), detail: '5,13,21:45' },
            ],
        }),
    };
}

export function newFleetForm(stock: () => Stock): Partial<FormSpec> {
    return {
        ...sharedSpec(stock),
        verb: common('create'),
        first: ['fleet', 'from', 'guest', 'count', 'cores', 'memory', 'storage', 'bridge'],
        initial: ({ from }) => ({ count: '3', guest: kindOf(from, stock()) }),
        needed: () => ['fleet', 'from'],
        notes: (values) => [sourceNote(values), stock().downloadNote(values.guest, values.from)],
        onDone: (_, { fleet }) => go(`/fleets/${fleet}`),
    };
}

export function newPoolForm(stock: () => Stock): Partial<FormSpec> {
    const cure = { label: things('groupNew'), href: '/access/groups?add=1' };
    return {
        ...newFleetForm(stock),
        method: 'POST /cluster/desktops',
        first: ['fleet', 'from', 'guest', 'group', 'mode', 'max', 'spares', 'protocol', 'display-name'],
        initial: ({ from }) => ({ mode: 'fresh', max: '10', spares: '1', guest: kindOf(from, stock()) }),
        needed: (values) => ['fleet', 'from', 'group', ...neededBySchedule(values)],
        notes: (values, set) => [
            stock().groups?.length === 0 && !values.group && { text: t('noGroup'), cure },
            sourceNote(values),
            stock().downloadNote(values.guest, values.from),
            ...seatNotes(values, set),
        ],
    };
}

export function editForm(row: Fleet, stock: () => Stock): FormSpec {
    const { fleet } = row;
    const isPool = row.type === 'desktop';
    return {
        ...sharedSpec(stock),
        method: isPool ? 'PUT /cluster/desktops/{fleet}' : 'PUT /cluster/fleets/{fleet}',
        title: `${common('edit')} · ${titleOf(row)}`,
        fixed: { fleet },
        current: toValues(row),
        reread: () => call('GET /cluster/fleets/{fleet}', { fleet }),
        first: [
            ...(isPool
                ? ['group', 'max', 'spares', 'protocol']
                : ['batch', 'ready-when', 'ready-port', 'ha', 'nodes']),
            'display-name',
            'comment',
        ],
        needed: neededBySchedule,
        notes: seatNotes,
    };
}

export function scheduleForm(row: Fleet, stock: () => Stock): FormSpec {
    const title = `${t('schedule')} · ${titleOf(row)}`;
    return { ...editForm(row, stock), title, first: [], only: [...SCHEDULE, 'spares', 'max'] };
}

function previewOf({ fleet }: Fleet, action: string, params: Values) {
    const method = `POST /cluster/fleets/{fleet}/${action}`;
    return previewed({
        calls: [(more: Params) => request(method, { ...params, ...more, fleet })],
        name: fleet,
    });
}

export function scaleForm(row: Fleet): FormSpec {
    const title = `${t('scale')} · ${titleOf(row)}`;
    return {
        ...fleetTexts(),
        method: 'POST /cluster/fleets/{fleet}/scale',
        title,
        verb: t('scale'),
        fixed: { fleet: row.fleet },
        initial: { count: String(row.wanted) },
        needed: () => ['count'],
        question: (params) =>
            Number(params.count) < (row.wanted ?? 0)
                ? { title, verb: t('scale'), ...previewOf(row, 'scale', params) }
                : undefined,
    };
}

/** It has no `reread`, because an update without a changed input is still a new version. */
export function updateForm(row: Fleet, stock: () => Stock): FormSpec {
    const isPool = row.type === 'desktop';
    const verb = t(isPool ? 'publish' : 'update');
    const title = `${verb} · ${titleOf(row)}`;
    return {
        ...sharedSpec(stock),
        method: 'POST /cluster/fleets/{fleet}/update',
        title,
        verb,
        fixed: { fleet: row.fleet },
        current: { ...toValues(row), from: sourceOf(row) },
        initial: ({ from }): Values =>
            from && from !== sourceOf(row) ? { guest: kindOf(from, stock()) } : {},
        first: ['from', 'guest', 'cores', 'memory', 'storage', 'bridge'],
        needed: () => ['from'],
        notes: (values) => [
            { tone: 'info', text: t(isPool ? 'aboutPublish' : 'aboutUpdate') },
            sourceNote(values),
        ],
        question: (params) =>
            isPool || !row.wanted ? undefined : { title, verb, ...previewOf(row, 'update', params) },
    };
}
