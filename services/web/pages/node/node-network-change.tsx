// A change of a node's network: its review, its confirmation, and the time until its rollback.
import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { ApiError, call } from '../../app/api';
import type { Result } from '../../app/methods';
import { lacks } from '../../app/rights';
import type { Loading } from '../../app/use-api';
import { movedAddresses } from '../../core/network/interfaces';
import { noteChange, runChange, useFresh } from '../../forms/data';
import { closePanel, openPanel, WidePanel } from '../../forms/panel';
import { Button } from '../../ui/button';
import { confirm } from '../../ui/dialog';
import { Diff } from '../../ui/diff';
import { Note } from '../../ui/note';
import { Failure, Loaded } from '../../ui/parts';
import { formatTime } from '../../words/format';
import { t } from '../../texts/host-network';
import { t as network } from '../../texts/network';

const POLL_MS = 1500;
const SECOND_MS = 1000;
const FAILURE_SHOWN_S = 3600;
const ENDED = ['confirmed', 'rolled-back', 'failed'];

type Change = Result<'GET /nodes/{node}/network-change'> & { readAtMs: number };
type UplinkPlan = Result<'GET /nodes/{node}/network-uplink'>;

/** The change that this page has applied, until the node answers that it has ended. The node may no longer answer here. */
const sent = signal<{ node: string; diff: string; lastTime?: number } | undefined>(undefined);

const describeReason = ({ reason }: Change) => (reason ? t('reason', { reason }) : '');

export function useChange(node: string): Loading<Change> {
    const read = async () => ({
        ...(await call('GET /nodes/{node}/network-change', { node })),
        readAtMs: Date.now(),
    });
    const change = useFresh(node, read, POLL_MS);
    useEffect(noteChange, [change.data?.state]); // a rollback changes the interfaces
    useEffect(() => {
        const { state, time } = change.data ?? {};
        if (sent.value?.node === node && time !== sent.value.lastTime && ENDED.includes(state ?? ''))
            sent.value = undefined;
    }, [change.data]);
    return change;
}

/** Keeps counting while the node does not answer. */
function Countdown({ change: { remaining = 0, readAtMs } }: { change: Change }) {
    const [nowMs, setNowMs] = useState(Date.now());
    useEffect(() => {
        const timer = setInterval(() => setNowMs(Date.now()), SECOND_MS);
        return () => clearInterval(timer);
    }, []);
    const seconds = remaining - Math.max(0, Math.floor((nowMs - readAtMs) / SECOND_MS));
    return <b role="timer">{seconds > 0 ? t('countdown', { seconds }) : t('timeIsUp')}</b>;
}

function Waiting({ node, change }: { node: string; change: Change }) {
    const keep = () => runChange(t('keep'), call('POST /nodes/{node}/network-change/confirm', { node }));
    const rollBack = () =>
        runChange(t('rollBack'), call('POST /nodes/{node}/network-change/rollback', { node }));
    return (
        <Note
            text={
                <>
                    <Countdown change={change} /> {describeReason(change)}
                </>
            }
        >
            <Button
                refusal={lacks('POST /nodes/{node}/network-change/rollback', { node })}
                onClick={rollBack}
            >
                {t('rollBack')}
            </Button>
            <Button
                kind="main"
                refusal={lacks('POST /nodes/{node}/network-change/confirm', { node })}
                onClick={keep}
            >
                {t('keep')}
            </Button>
        </Note>
    );
}

function LastChange({ node, change }: { node: string; change: Change }) {
    const { state, time = 0, readAtMs } = change;
    if (state === 'waiting') return <Waiting node={node} change={change} />;
    if (state === 'applying' || state === 'rolling-back') return <Note tone="info" text={t(state)} />;
    if ((state !== 'rolled-back' && state !== 'failed') || readAtMs / SECOND_MS - time > FAILURE_SHOWN_S)
        return null;
    return <Note tone="bad" text={`${t(state, { time: formatTime(time) })} ${describeReason(change)}`} />;
}

function RevertButton({ node }: { node: string }) {
    const revert = async () => {
        const question = {
            title: t('revertQuestion', { node }),
            verb: t('revert'),
            lost: [t('stagedChanges')],
            kept: [network('keptApplied')],
        };
        if (!(await confirm(question))) return;
        closePanel();
        await runChange(`${t('revert')} · ${node}`, call('DELETE /nodes/{node}/network', { node }));
    };
    return (
        <Button refusal={lacks('DELETE /nodes/{node}/network', { node })} onClick={revert}>
            {t('revert')}
        </Button>
    );
}

export function ChangeBar({
    node,
    change,
    plan,
}: {
    node: string;
    change: Loading<Change>;
    plan?: UplinkPlan;
}) {
    const { data, error, reload } = change;
    const isBusy = ['applying', 'waiting', 'rolling-back'].includes(data?.state ?? '');
    const offer = {
        label: t('bridgeUplink', { bridge: plan?.bridge ?? '' }),
        run: () => openPanel({ action: 'uplink' }),
        refusal: lacks('POST /nodes/{node}/network-uplink', { node }),
    };
    return (
        <div class="net-bar stack">
            {sent.value?.node === node && <NewAddresses diff={sent.value.diff} />}
            {error !== undefined && !isBusy && <Failure error={error} retry={reload} />}
            {data && <LastChange node={node} change={data} />}
            {data?.problem && <Note tone="info" text={data.problem} />}
            {data?.changes && !isBusy && (
                <Note text={t('staged')}>
                    <RevertButton node={node} />
                    <Button kind="main" onClick={() => openPanel({ action: 'review' })}>
                        {network('review')}
                    </Button>
                </Note>
            )}
            {Boolean(plan?.possible) && !data?.changes && !isBusy && (
                <Note tone="info" text={t('noUplinkBridge', { uplink: plan?.uplink ?? '' })} cure={offer} />
            )}
        </div>
    );
}

/** A new connection confirms a change that has moved the address of the node. */
function NewAddresses({ diff }: { diff: string }) {
    const { added, removed } = movedAddresses(diff);
    if (added.length === 0 || removed.length === 0) return null;
    const hostOf = (address: string) =>
        (address.includes(':') ? `[${address}]` : address) + (location.port && `:${location.port}`);
    const links = added.map((address) => (
        <>
            {' '}
            <a
                class="underlined"
                href={`https://${hostOf(address)}${location.pathname}`}
                target="_blank"
                rel="noreferrer"
            >
                {address}
            </a>
        </>
    ));
    return (
        <Note
            text={
                <>
                    {t('addressMoves', { address: removed.join(', ') })}
                    {links}
                </>
            }
        />
    );
}

interface ReviewProps {
    node: string;
    diff?: string;
    problem?: string;
    notes?: string[];
    label: string;
    apply: () => Promise<unknown>;
    children?: ComponentChildren;
}

/** The task lasts until the change is confirmed, so the panel makes way for the countdown at once. */
function Proposal({ node, diff, problem, notes, label, apply, children }: ReviewProps) {
    const run = () => {
        void runChange(`${label} · ${node}`, apply());
        closePanel();
    };
    return (
        <>
            {problem && <Note tone="bad" text={problem} />}
            {notes?.map((note) => (
                <Note key={note} tone="info" text={note} />
            ))}
            {diff ? (
                <Diff label={t('stagedChanges')} text={diff} />
            ) : (
                !problem && <p class="muted">{network('noChanges')}</p>
            )}
            {diff && <NewAddresses diff={diff} />}
            <p class="muted">{t('safetyNet')}</p>
            <div class="row">
                <Button
                    kind="main"
                    refusal={lacks('PUT /nodes/{node}/network', { node }) ?? problem}
                    onClick={run}
                >
                    {network('apply')}
                </Button>
                {children}
            </div>
        </>
    );
}

export function StagedReview({ node, change }: { node: string; change: Change }) {
    const apply = () => {
        sent.value = { node, diff: change.changes ?? '', lastTime: change.time };
        return call('PUT /nodes/{node}/network', { node }).catch((error: unknown) => {
            if (error instanceof ApiError && error.status > 0) sent.value = undefined;
            throw error;
        });
    };
    return (
        <WidePanel title={t('stagedChanges')}>
            <Proposal
                node={node}
                diff={change.changes}
                problem={change.problem}
                label={network('applyChanges')}
                apply={apply}
            >
                {change.changes && <RevertButton node={node} />}
            </Proposal>
        </WidePanel>
    );
}

export function UplinkReview({ node }: { node: string }) {
    return (
        <WidePanel title={t('uplinkTitle')}>
            <p>{t('uplinkAbout')}</p>
            <Loaded from={useFresh(node, () => call('GET /nodes/{node}/network-uplink', { node }))}>
                {({ changes, problem, notes, uplink, bridge }) => (
                    <Proposal
                        node={node}
                        diff={changes}
                        problem={problem}
                        notes={notes}
                        label={t('uplinkTitle')}
                        apply={() => call('POST /nodes/{node}/network-uplink', { node, uplink, bridge })}
                    />
                )}
            </Loaded>
        </WidePanel>
    );
}
