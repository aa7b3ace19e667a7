// The summary of a guest: load, configuration, addresses, notes, tags and the last tasks.
import type { ComponentChildren } from 'preact';
import { requestGuest } from '../../app/guest-calls';
import { poolTitle } from '../../app/resources';
import { query } from '../../app/router';
import { useLoad } from '../../app/use-api';
import { History } from '../../charts/history';
import { ownDisks } from '../../core/guest/guest-config';
import { reportsMemory, stateOf, type Guest } from '../../core/resource';
import { isOn, type Values } from '../../core/schema';
import { share } from '../../core/units';
import { readPause } from '../../core/wording';
import { Form } from '../../forms/form';
import { closePanel, openPanel } from '../../forms/panel';
import { labelOf, wordFor } from '../../forms/schema';
import { Button } from '../../ui/button';
import { GuestOwner } from '../../ui/guest-owner';
import { Markdown } from '../../ui/markdown';
import { Note } from '../../ui/note';
import { Card, Facts, Loaded, Meter, Tags } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { formatBytes, formatPercent } from '../../words/format';
import { t } from '../../texts/guest';
import { t as owners } from '../../texts/guest-owner';
import { t as ha } from '../../texts/ha';
import { t as hardware } from '../../texts/hardware';
import { Application } from './guest-application';
import { configForm, settingRefusal, useGuestConfig, type GuestConfig } from './guest-config';
import { describeDevice, describeProcessor, partsIn, titleOf } from './guest-describe';
import { GuestPorts } from './guest-ports';
import type { GuestProps } from './guest-tabs';
import { GuestTaskList } from './guest-tasks';

type Fact = [string, ComponentChildren];
type Interface = { name?: string; 'ip-addresses'?: { 'ip-address'?: string }[] };

async function readAddresses(guest: Guest): Promise<string[]> {
    const interfaces =
        guest.type === 'lxc'
            ? await requestGuest<Interface[] | null>(guest, 'GET', '/interfaces')
            : (await requestGuest<{ result?: Interface[] }>(guest, 'GET', '/agent/network-get-interfaces'))
                  .result;
    return (interfaces ?? [])
        .flatMap((item) => item['ip-addresses'] ?? [])
        .map((address) => address['ip-address'] ?? '')
        .filter((address) => !/^(127\.|::1$|fe80:)/.test(address));
}

function Addresses({ guest }: GuestProps) {
    const { data, error } = useLoad(guest.id, () => readAddresses(guest), 15_000);
    if (data?.length) return <span class="user-text">{data.join('\n')}</span>;
    return <span class="muted">{error ? t('addressesUnknown') : '–'}</span>;
}

function Status({ guest, values }: GuestProps & { values: Values }) {
    const runs = guest.status === 'running';
    const knowsAddresses = guest.type === 'lxc' || isOn(partsIn(guest, 'agent', values.agent).enabled);
    const memory = `${formatBytes(guest.mem)} / ${formatBytes(guest.maxmem)}`;
    const facts: Fact[] = [
        [common('status'), common.known(stateOf(guest))],
        [
            common('cpu'),
            <Meter share={guest.cpu}>{`${formatPercent(guest.cpu, 1)} / ${guest.maxcpu}`}</Meter>,
        ],
        [
            common('memory'),
            reportsMemory(guest) ? (
                <Meter share={share(guest.mem, guest.maxmem)}>{memory}</Meter>
            ) : (
                t('memoryUnreported', { size: formatBytes(guest.maxmem) })
            ),
        ],
        [t('memoryOnNode'), guest.type === 'qemu' && guest.memhost ? formatBytes(guest.memhost) : ''],
        [
            t('addresses'),
            runs &&
                (knowsAddresses ? <Addresses guest={guest} /> : <span class="muted">{t('noAgent')}</span>),
        ],
        [labelOf('ha'), ha.known(guest.hastate ?? '')],
        [labelOf('pool'), poolTitle(guest.pool)],
        [owners('title'), guest.owner && <GuestOwner guest={guest} />],
        [labelOf('onboot'), common(isOn(values.onboot) ? 'yes' : 'no')],
    ];
    return (
        <Card title={common('status')}>
            <Facts facts={facts} />
        </Card>
    );
}

function Devices({ guest, config: { values, pending } }: GuestProps & { config: GuestConfig }) {
    const names = [
        ...ownDisks(values).map(({ name }) => name),
        ...Object.keys(values).filter((name) => /^net\d+$/.test(name)),
    ];
    const facts: Fact[] = [
        [labelOf('ostype'), wordFor('ostype', values.ostype ?? '')],
        [hardware('processor'), describeProcessor(guest, values)],
        ...names.map((name): Fact => [
            titleOf(name, values[name]),
            describeDevice(guest, name, values[name]),
        ]),
    ];
    const link = (
        <a href={`/guest/${guest.vmid}/hardware`}>{t(guest.type === 'qemu' ? 'hardware' : 'resources')}</a>
    );
    return (
        <Card title={t('configuration')} action={link}>
            <Facts facts={facts} />
            {Object.keys(pending).length > 0 && <p class="warn">{t('restartNeeded')}</p>}
        </Card>
    );
}

function Notes({ guest, values }: GuestProps & { values: Values }) {
    const title = t('notesAndTags');
    if (query.value.get('edit') === 'notes') {
        return (
            <Card title={title}>
                <Form
                    {...configForm(guest)}
                    title={title}
                    only={['description', 'tags']}
                    help={{ description: t('markdownHelp') }}
                    current={values}
                    onClose={closePanel}
                />
            </Card>
        );
    }
    const refusal = settingRefusal(guest, 'description');
    const edit = (
        <Button kind="bare" icon="edit" refusal={refusal} onClick={() => openPanel({ edit: 'notes' })}>
            {common('edit')}
        </Button>
    );
    return (
        <Card title={title} action={edit}>
            <div class="stack">
                {values.description ? (
                    <Markdown text={values.description} />
                ) : (
                    <p class="muted">{t('noNotes')}</p>
                )}
                <p>
                    <Tags tags={values.tags ?? ''} />
                </p>
            </div>
        </Card>
    );
}

function DiskError({ guest }: GuestProps) {
    if (guest.qmpstatus !== 'io-error') return null;
    const { disk, lacksSpace } = readPause(guest['pause-reason']);
    return <Note text={t(lacksSpace ? 'pausedNoSpace' : 'pausedDiskError', { disk })} />;
}

export default function GuestSummary({ guest }: GuestProps) {
    const loading = useGuestConfig(guest);
    // The charts come second. They would delay the cards, which would then push them down.
    const hasCharts = !guest.template && (loading.data ?? loading.error) !== undefined;
    return (
        <div class="page">
            <DiskError guest={guest} />
            <Loaded from={loading}>
                {(config) => (
                    <div class="cards">
                        <Status guest={guest} values={config.values} />
                        {config.values.oci && <Application guest={guest} oci={config.values.oci} />}
                        <Devices guest={guest} config={config} />
                        <Notes guest={guest} values={config.values} />
                        <GuestPorts guest={guest} values={config.values} />
                        <Card title={t('recentTasks')}>
                            <GuestTaskList guest={guest} limit={5} />
                        </Card>
                    </div>
                )}
            </Loaded>
            {hasCharts && <History kind={guest.type} of={{ node: guest.node, vmid: guest.vmid }} />}
        </div>
    );
}
