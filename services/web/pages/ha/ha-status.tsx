// The state of high availability: the manager, and tables of the guests and the nodes.
import { requestAnswer } from '../../app/api';
import { say } from '../../app/messages';
import { findGuest, resourcesOf } from '../../app/resources';
import { lacks } from '../../app/rights';
import { query } from '../../app/router';
import { saySentence } from '../../app/sentences';
import { isInMaintenance, type ClusterFacts } from '../../core/risks';
import { managerIsSilent } from '../../core/wording';
import { Answer } from '../../forms/answer';
import { nodeNames } from '../../forms/choices';
import { useFresh } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel, openPanel, Split } from '../../forms/panel';
import { wordFor } from '../../forms/schema';
import type { Method } from '../../gen/api';
import type { IconName } from '../../ui/icon';
import { Menu } from '../../ui/menu';
import { Note } from '../../ui/note';
import { Card, Facts, Loaded, Table, type Column } from '../../ui/parts';
import { ResourceLink } from '../../ui/usage';
import { formatDuration } from '../../words/format';
import { t as common } from '../../texts/common';
import { t as forms } from '../../texts/forms';
import { t } from '../../texts/ha';
import { t as sections } from '../../texts/sections';

type Rows = ClusterFacts['ha'];
type Operation = keyof typeof OPERATIONS;

const REFRESH_MS = 3000;
const OPERATIONS = {
    simulate: ['find', 'GET /cluster/ha/simulate'],
    balance: ['list', 'GET /cluster/ha/balance'],
    startMaintenance: ['pause', 'POST /cluster/ha/nodes/{node}/maintenance'],
    endMaintenance: ['play', 'DELETE /cluster/ha/nodes/{node}/maintenance'],
    disarm: ['stop', 'POST /cluster/ha/status/disarm-ha'],
    arm: ['check', 'POST /cluster/ha/status/arm-ha'],
} satisfies Record<string, [IconName, Method]>;

const toneOf = (state = '') =>
    /^(error|fence|recovery)/.test(state) ? 'bad' : state === 'started' ? 'ok' : '';

function Guests({ rows }: { rows: Rows }) {
    const name = ({ sid = '' }) => {
        const guest = findGuest(sid.slice(3));
        return guest ? <ResourceLink resource={guest} /> : sid;
    };
    const columns: Column<Rows[number]>[] = [
        { title: sections('guest'), cell: name },
        { title: t('state'), cell: ({ state = '' }) => <span class={toneOf(state)}>{t.known(state)}</span> },
        { title: t('wanted'), cell: (row) => wordFor('state', row.request_state ?? ''), minor: true },
        { title: common('node'), cell: ({ node, target }) => (target ? `${node} → ${target}` : node) },
        {
            title: t('remark'),
            cell: ({ why, 'no-failover': reason }) =>
                reason ? <span class="warn">{t('noFailover', { reason: say(reason) })}</span> : why,
            minor: true,
        },
    ];
    const add = {
        label: t('addGuest'),
        href: '/ha/resources?add=1',
        refusal: lacks('POST /cluster/ha/resources'),
    };
    return (
        <Card title={common('guests')}>
            {rows.length > 0 ? (
                <Table label={t('guestTable')} columns={columns} rows={rows} />
            ) : (
                <Note tone="info" text={sections('noResources')} cure={add} />
            )}
        </Card>
    );
}

function Nodes({ rows }: { rows: Rows }) {
    const nodes = resourcesOf('node').sort((a, b) => a.node.localeCompare(b.node, 'en', { numeric: true }));
    const agentOf = (node: string) => rows.find((row) => row.type === 'lrm' && row.node === node) ?? {};
    const state = (node: string) => {
        if (isInMaintenance(agentOf(node))) return <span class="warn">{t('maintenance')}</span>;
        const word = /\((.*), [^,]*\)$/.exec(agentOf(node).status ?? '')?.[1] ?? 'silent';
        return (
            <span class={{ active: 'ok', idle: '', silent: 'muted' }[word] ?? 'bad'}>{t.known(word)}</span>
        );
    };
    const toggle = (node: string) => {
        const action = isInMaintenance(agentOf(node)) ? 'endMaintenance' : 'startMaintenance';
        const run = () => openPanel({ action, for: node });
        const item = {
            icon: OPERATIONS[action][0],
            label: sections(action),
            refusal: lacks(OPERATIONS[action][1], { node }),
            run,
        };
        return <Menu label={forms('actionsFor', { name: node })} items={() => [item]} />;
    };
    const watchdog = (node: string): string => {
        const { watchdog: name = '', 'fence-ms': wait } = agentOf(node);
        return name && wait ? t('watchdogWait', { name, time: formatDuration(wait / 1000) }) : name;
    };
    const count = (node: string) => rows.filter((row) => row.type === 'service' && row.node === node).length;
    const columns: Column<(typeof nodes)[number]>[] = [
        { title: common('node'), cell: (row) => <ResourceLink resource={row} /> },
        { title: t('state'), cell: ({ node }) => state(node) },
        { title: t('watchdog'), cell: ({ node }) => watchdog(node), minor: true },
        { title: t('guestCount'), cell: ({ node }) => count(node), minor: true },
        { title: common('actions'), cell: ({ node }) => toggle(node) },
    ];
    return (
        <Card title={common('nodes')}>
            <div class="section-list">
                <Table label={t('nodeTable')} columns={columns} rows={nodes} />
            </div>
        </Card>
    );
}

function Manager({ rows }: { rows: Rows }) {
    const quorate = rows.find((row) => row.type === 'quorum')?.quorate;
    const master = rows.find((row) => row.type === 'master');
    const armed = rows.find((row) => row['armed-state'])?.['armed-state'] ?? '';
    const offered: Operation[] = ['simulate', 'balance', armed.startsWith('disarm') ? 'arm' : 'disarm'];
    const items = () =>
        offered.map((action) => ({
            icon: OPERATIONS[action][0],
            label: sections(action),
            refusal: lacks(OPERATIONS[action][1]),
            run: () => openPanel({ action }),
        }));
    const isSilent = managerIsSilent(master?.status);
    return (
        <Card
            title={sections('ha')}
            action={<Menu label={common('actions')} kind="plain" text items={items} />}
        >
            <Facts
                facts={[
                    [
                        t('quorum'),
                        <span class={quorate ? 'ok' : 'bad'}>{common(quorate ? 'yes' : 'no')}</span>,
                    ],
                    [
                        t('manager'),
                        isSilent ? (
                            <span class="bad">{t('managerSilent', { node: master?.node ?? '' })}</span>
                        ) : (
                            (master?.node ?? t('noManager'))
                        ),
                    ],
                    [
                        t('failover'),
                        armed && (
                            <span class={armed.startsWith('disarm') ? 'warn' : ''}>{t.known(armed)}</span>
                        ),
                    ],
                ]}
            />
        </Card>
    );
}

function OperationPanel({ name }: { name: Operation }) {
    const [, method] = OPERATIONS[name];
    const node = query.value.get('for') ?? nodeNames()[0];
    return (
        <FormPanel
            key={node}
            title={sections(name)}
            verb={sections(name)}
            method={method}
            initial={{ node, fail: node, 'resource-mode': 'freeze' }}
            first={['node', 'fail', 'resource-mode']}
            choices={{ node: nodeNames(), fail: nodeNames() }}
            help={{ node: '', 'resource-mode': '' }}
            result={method.startsWith('GET') ? (data) => <Answer data={data} /> : undefined}
            onClose={closePanel}
        >
            <p class="muted">{t(`${name}Text`)}</p>
        </FormPanel>
    );
}

export function HaStatus() {
    const status = useFresh(
        'status',
        () => requestAnswer<Rows>('GET /cluster/ha/status/current', { verbose: 1 }),
        REFRESH_MS,
    );
    const action = query.value.get('action') ?? '';
    return (
        <Split panel={Object.hasOwn(OPERATIONS, action) && <OperationPanel name={action as Operation} />}>
            <div class="page">
                <Loaded from={status}>
                    {({ data: rows, warnings = [] }) => (
                        <>
                            {' '}
                            {warnings.map((text) => (
                                <Note key={text} text={saySentence(text)} />
                            ))}{' '}
                            <Manager rows={rows} />
                            <Guests rows={rows.filter((row) => row.type === 'service')} />
                            <Nodes rows={rows} />
                        </>
                    )}
                </Loaded>
            </div>
        </Split>
    );
}
