// The version, the clock, the name servers and the options of a node, each with its form.
import type { ComponentChildren } from 'preact';
import { call } from '../../app/api';
import { lacks, may } from '../../app/rights';
import { query } from '../../app/router';
import { useCall } from '../../app/use-api';
import { toValues } from '../../core/schema';
import { useFresh } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel, openPanel, Split } from '../../forms/panel';
import type { FormSpec } from '../../forms/use-form';
import { Button } from '../../ui/button';
import { Markdown } from '../../ui/markdown';
import { Card, Facts, Loaded } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { formatTime } from '../../words/format';
import { t as nodes } from '../../texts/nodes';
import { optionTexts, t } from '../../texts/system';
import { NodeReport } from './node-report';

async function readSettings(node: string) {
    const seesFiles = may('GET /nodes/{node}/config', { node });
    const [dns, hosts, config] = await Promise.all([
        call('GET /nodes/{node}/dns', { node }),
        seesFiles ? call('GET /nodes/{node}/hosts', { node }) : undefined,
        seesFiles ? call('GET /nodes/{node}/config', { node }) : undefined,
    ]);
    return { dns, hosts, config };
}

function formsOf(
    node: string,
    timezone: string,
    { dns, hosts, config }: Awaited<ReturnType<typeof readSettings>>,
): Record<string, FormSpec> {
    const fixed = { node };
    return {
        time: {
            title: nodes('timeZone'),
            method: 'PUT /nodes/{node}/time',
            fixed,
            initial: { timezone },
            choices: { timezone: [...new Set(['UTC', timezone, ...Intl.supportedValuesOf('timeZone')])] },
            help: { timezone: t('zoneHelp') },
        },
        dns: {
            title: 'DNS',
            method: 'PUT /nodes/{node}/dns',
            fixed,
            initial: toValues(dns),
            ...optionTexts(),
        },
        hosts: {
            title: '/etc/hosts',
            method: 'POST /nodes/{node}/hosts',
            fixed: { node, digest: hosts?.digest ?? '' },
            initial: { data: hosts?.data ?? '' },
            ...optionTexts(),
        },
        options: {
            title: t('options'),
            method: 'PUT /nodes/{node}/config',
            fixed,
            current: toValues(config ?? {}),
            reread: () => call('GET /nodes/{node}/config', { node }),
            spread: ['wakeonlan', 'location'],
            only: [
                'description',
                'startall-onboot-delay',
                'ballooning-target',
                'ksm',
                'wakeonlan',
                'location',
            ],
            first: ['description', 'startall-onboot-delay', 'ballooning-target', 'ksm', 'wakeonlan.mac'],
            ...optionTexts(),
        },
    };
}

function Editable(props: { title: string; form: string; refusal?: string; children: ComponentChildren }) {
    const { title, form, refusal, children } = props;
    const edit = (
        <Button
            kind="bare"
            icon="edit"
            label={`${common('edit')} ${title}`}
            refusal={refusal}
            onClick={() => openPanel({ edit: form })}
        />
    );
    return (
        <Card title={title} action={edit}>
            {children}
        </Card>
    );
}

export default function NodeSystem({ node }: { node: string }) {
    const version = useCall('GET /nodes/{node}/version', { node });
    const clock = useFresh(`time ${node}`, () => call('GET /nodes/{node}/time', { node }), 5000);
    const settings = useFresh(`settings ${node}`, () => readSettings(node));
    if (query.value.get('action') === 'report') return <NodeReport node={node} />;
    const { hosts, config } = settings.data ?? {};
    const form =
        settings.data &&
        clock.data &&
        formsOf(node, clock.data.timezone ?? 'UTC', settings.data)[query.value.get('edit') ?? ''];

    const report = (
        <Button
            refusal={lacks('GET /nodes/{node}/report', { node })}
            onClick={() => openPanel({ action: 'report' })}
        >
            {t('report')}
        </Button>
    );
    return (
        <Split panel={form && <FormPanel {...form} onClose={closePanel} />}>
            <div class="page">
                <div class="cards">
                    <Card title={nodes('software')} action={report}>
                        <Loaded from={version}>
                            {(data) => (
                                <Facts
                                    facts={[
                                        [nodes('apiVersion'), data.version],
                                        [nodes('build'), data.repoid],
                                    ]}
                                />
                            )}
                        </Loaded>
                    </Card>
                    <Editable
                        title={nodes('clock')}
                        form="time"
                        refusal={lacks('PUT /nodes/{node}/time', { node })}
                    >
                        <Loaded from={clock}>
                            {({ time = 0, timezone }) => (
                                <Facts
                                    facts={[
                                        [nodes('time'), formatTime(time)],
                                        [nodes('timeZone'), timezone],
                                    ]}
                                />
                            )}
                        </Loaded>
                    </Editable>
                    <Editable title="DNS" form="dns" refusal={lacks('PUT /nodes/{node}/dns', { node })}>
                        <Loaded from={settings}>
                            {({ dns }) => (
                                <Facts
                                    facts={[
                                        [
                                            nodes('nameServers'),
                                            [dns.dns1, dns.dns2, dns.dns3].filter(Boolean).join(', ') || '–',
                                        ],
                                        [nodes('searchDomain'), dns.search],
                                    ]}
                                />
                            )}
                        </Loaded>
                    </Editable>
                    {config && (
                        <Editable
                            title={t('options')}
                            form="options"
                            refusal={lacks('PUT /nodes/{node}/config', { node })}
                        >
                            <Facts
                                facts={[
                                    [
                                        t('bootDelay'),
                                        t('seconds', { count: config['startall-onboot-delay'] ?? 0 }),
                                    ],
                                    [t('memoryTarget'), `${config['ballooning-target'] ?? 80} %`],
                                    [t('wakeOnLan'), config.wakeonlan ?? t('noMac')],
                                    [t('location'), config.location],
                                ]}
                            />
                            {config.description && <Markdown text={config.description} />}
                        </Editable>
                    )}
                </div>
                {hosts && (
                    <Editable
                        title="/etc/hosts"
                        form="hosts"
                        refusal={lacks('POST /nodes/{node}/hosts', { node })}
                    >
                        <pre>{hosts.data}</pre>
                    </Editable>
                )}
            </div>
        </Split>
    );
}
