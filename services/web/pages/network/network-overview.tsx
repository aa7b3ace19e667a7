// The first tab of the network: its drawing, the private network in one step, and the check.
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { Result } from '../../app/methods';
import { resourcesOf } from '../../app/resources';
import { lacks } from '../../app/rights';
import { query, setQuery } from '../../app/router';
import { compareNames } from '../../core/filter';
import { freeNetwork, type Sdn } from '../../core/network/sdn';
import { bandsOf, narrowBands } from '../../core/network/topology';
import { FormPanel } from '../../forms/form';
import { LongList } from '../../forms/long-list';
import { closePanel, openPanel, Split } from '../../forms/panel';
import { isOn } from '../../core/schema';
import { Filter } from '../../forms/section';
import { Button } from '../../ui/button';
import { Note } from '../../ui/note';
import { Card, Empty, Loaded } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { t as forms } from '../../texts/forms';
import { t } from '../../texts/network';
import { privateTexts } from '../../texts/network-inputs';
import { SDN, useSdn } from './network-data';
import { Drawing, Legend } from './network-drawing';
import { useLiveNodes, usePlugs, type LiveNode } from './network-live';
import { Status } from './network-state';

const NODES_SHOWN = 5;
const RAILS_SHOWN = 40;
const FINDINGS_SHOWN = 20;

type Findings = Result<'POST /cluster/sdn/check'>;

function PrivateForm({ sdn, nodes }: { sdn: Sdn; nodes: LiveNode[] }) {
    const used = [...sdn.subnets, ...nodes.flatMap(({ interfaces }) => interfaces)].map(
        ({ cidr = '' }) => cidr,
    );
    return (
        <FormPanel
            {...privateTexts()}
            title={t('private')}
            verb={common('create')}
            method={`POST ${SDN}/networks`}
            first={['name', 'cidr', 'dhcp', 'snat', 'encrypt']}
            effective={({ encrypt }) => ({ mtu: isOn(encrypt) ? '1370' : '1450' })}
            hide={['lock-token']}
            initial={{ cidr: freeNetwork(used) }}
            wait
            onClose={closePanel}
        >
            <p>{t('privateAbout')}</p>
        </FormPanel>
    );
}

function FindingList({ findings }: { findings: Findings }) {
    const faults = findings.filter(({ result }) => result !== 'ok');
    const sound = findings.filter(({ result }) => result === 'ok');
    const where = ({ vnet, from, to }: Findings[number]) =>
        [vnet, [from, to].filter(Boolean).join(' → ')].filter(Boolean).join(' · ');
    return (
        <div class="stack net-findings">
            <h3>
                {faults.length > 0
                    ? t('faults', { count: faults.length })
                    : t(sound.length > 0 ? 'noFaults' : 'nothingChecked')}
            </h3>
            <LongList items={faults} first={FINDINGS_SHOWN}>
                {(shown) =>
                    shown.map((finding) => (
                        <Note
                            tone="bad"
                            text={
                                <>
                                    <b>{where(finding)}</b>
                                    <br />
                                    {finding.message}
                                </>
                            }
                        />
                    ))
                }
            </LongList>
            <LongList items={sound} first={FINDINGS_SHOWN}>
                {(shown) =>
                    shown.map((finding) => (
                        <Status
                            status="available"
                            message={[where(finding), finding.message].filter(Boolean).join(': ')}
                        />
                    ))
                }
            </LongList>
        </div>
    );
}

function CheckForm({ sdn }: { sdn: Sdn }) {
    return (
        <FormPanel
            title={t('checkNetwork')}
            verb={t('check')}
            method={`POST ${SDN}/check`}
            labels={{ vnet: t('vnet') }}
            help={{ vnet: '' }}
            effective={{ vnet: t('allVnets') }}
            choices={{ vnet: sdn.vnets.filter(({ state }) => state !== 'new').map(({ vnet }) => vnet) }}
            result={(findings) => <FindingList findings={findings as Findings} />}
            onClose={closePanel}
        >
            <p>{t('checkAbout')}</p>
        </FormPanel>
    );
}

function PrivateButton() {
    const refusal = lacks('POST /cluster/sdn/networks');
    return (
        <Button kind="main" icon="plus" refusal={refusal} onClick={() => openPanel({ action: 'private' })}>
            {t('private')}
        </Button>
    );
}

function Toolbar() {
    return (
        <div class="row">
            <Filter />
            <Button
                icon="check"
                refusal={lacks('POST /cluster/sdn/check')}
                onClick={() => openPanel({ action: 'check' })}
            >
                {t('check')}
            </Button>
            <PrivateButton />
        </div>
    );
}

function Pager({ first, total }: { first: number; total: number }) {
    if (total <= NODES_SHOWN) return null;
    const last = Math.min(total, first + NODES_SHOWN);
    return (
        <div class="row">
            <span class="muted">{t('nodesShown', { first: first + 1, last, total })}</span>
            {first > 0 && (
                <Button onClick={() => setQuery({ from: String(Math.max(0, first - NODES_SHOWN)) })}>
                    {t('previous')}
                </Button>
            )}
            {last < total && <Button onClick={() => setQuery({ from: String(last) })}>{t('next')}</Button>}
        </div>
    );
}

function Topology({ sdn, nodes }: { sdn: Sdn; nodes: LiveNode[] }) {
    const [limit, setLimit] = useState(RAILS_SHOWN);
    const { plugs, missing } = usePlugs(nodes.map(({ node }) => node));
    const { shown, left } = narrowBands(bandsOf(sdn, nodes, plugs), query.value.get('q') ?? '', limit);
    return (
        <Card>
            <div class="stack">
                <Drawing bands={shown} nodes={nodes} />
                {left > 0 && (
                    <Button onClick={() => setLimit(limit + RAILS_SHOWN)}>
                        {forms('showMore', { count: left })}
                    </Button>
                )}
                {shown.length > 0 ? (
                    <Legend />
                ) : (
                    <p class="muted">{query.value.get('q') ? forms('noMatch') : t('noBridges')}</p>
                )}
                {missing > 0 && <p class="muted">{t('guestsMissing', { count: missing })}</p>}
            </div>
        </Card>
    );
}

export function Overview() {
    const sdn = useSdn();
    const all = resourcesOf('node').sort((a, b) => compareNames(a.node, b.node));
    const first = Math.max(0, Math.min(Number(query.value.get('from')) || 0, all.length - 1));
    const live = useLiveNodes(all.slice(first, first + NODES_SHOWN));
    const panels: Record<string, ComponentChildren> = {
        private: <PrivateForm sdn={sdn} nodes={live.data ?? []} />,
        check: <CheckForm sdn={sdn} />,
    };
    const action = query.value.get('action') ?? '';
    return (
        <Split panel={Object.hasOwn(panels, action) && panels[action]}>
            <div class="page">
                {sdn.zones.length + sdn.vnets.length > 0 ? (
                    <Toolbar />
                ) : (
                    <Card>
                        <Empty title={t('noNetworks')} text={t('privateAbout')}>
                            <PrivateButton />
                            <a href="/network/zones">{t('otherKinds')}</a>
                        </Empty>
                    </Card>
                )}
                <Pager first={first} total={all.length} />
                <Loaded from={live}>{(nodes) => <Topology sdn={sdn} nodes={nodes} />}</Loaded>
            </div>
        </Split>
    );
}
