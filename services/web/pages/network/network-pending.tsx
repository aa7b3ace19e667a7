// The pending changes of the software-defined network: the bar that announces them, and their review.
import { useState } from 'preact/hooks';
import { call } from '../../app/api';
import type { Result } from '../../app/methods';
import { findGuest } from '../../app/resources';
import { lacks, may } from '../../app/rights';
import { query } from '../../app/router';
import { taskProgress } from '../../app/task-progress';
import { changesOf, type Change } from '../../core/network/sdn';
import { parseUpid } from '../../core/task';
import { nodeNames } from '../../forms/choices';
import { runChange, useFresh } from '../../forms/data';
import { LongList } from '../../forms/long-list';
import { closePanel, openPanel, WidePanel } from '../../forms/panel';
import { Button } from '../../ui/button';
import { confirm } from '../../ui/dialog';
import { Diff } from '../../ui/diff';
import { Note } from '../../ui/note';
import { Card, Loaded, Table, type Column } from '../../ui/parts';
import { ResourceLink } from '../../ui/usage';
import { t as common } from '../../texts/common';
import { t } from '../../texts/network';
import { onlineNodes, useSdn } from './network-data';
import { ChangeMark } from './network-section';

const NAMED_MAX = 3;
const LISTED_MAX = 20;

type DryRun = Result<'GET /cluster/sdn/dry-run'>;
type Affected = NonNullable<DryRun['guests']>[number];

const describe = ({ kind, name }: Change) => t(`${kind}One`, { name });

function describeSome(changes: Change[], limit: number): string[] {
    const left = changes.length - limit;
    return [...changes.slice(0, limit).map(describe), ...(left > 0 ? [t('andMore', { count: left })] : [])];
}

async function discard(changes: Change[]): Promise<void> {
    const question = {
        title: t('discardQuestion'),
        verb: t('discard'),
        lost: describeSome(changes, LISTED_MAX),
        kept: [t('keptApplied')],
    };
    if (!(await confirm(question))) return;
    closePanel();
    await runChange(t('discardChanges'), call('POST /cluster/sdn/rollback', {}));
}

function DiscardButton({ changes }: { changes: Change[] }) {
    return (
        <Button refusal={lacks('POST /cluster/sdn/rollback')} onClick={() => discard(changes)}>
            {t('discard')}
        </Button>
    );
}

export function PendingBar() {
    const changes = changesOf(useSdn());
    if (changes.length === 0) return null;
    return (
        <div class="net-bar">
            <Note text={t('changesWait', { names: describeSome(changes, NAMED_MAX).join(', ') })}>
                <DiscardButton changes={changes} />
                <Button kind="main" onClick={() => openPanel({ action: 'review' })}>
                    {t('review')}
                </Button>
            </Note>
        </div>
    );
}

function AffectedGuests({ guests }: { guests: Affected[] }) {
    const name = ({ vmid = 0 }: Affected) => {
        const guest = findGuest(vmid);
        return guest ? <ResourceLink resource={guest} /> : vmid;
    };
    const columns: Column<Affected>[] = [
        { title: t('affectedGuest'), cell: name },
        { title: t('interface'), cell: (guest) => `${guest.interface} · ${guest.vnet}` },
        { title: t('effect'), cell: ({ effect }) => effect },
    ];
    return (
        <LongList items={guests} first={LISTED_MAX}>
            {(rows) => (
                <Table label={common('guests')} columns={columns} rows={rows} empty={t('noAffected')} />
            )}
        </LongList>
    );
}

function Effects({ run, open }: { run: DryRun; open: boolean }) {
    const diffs = [
        { label: t('linkChanges'), text: run['interfaces-diff'] ?? '' },
        { label: t('routingChanges'), text: run['frr-diff'] ?? '' },
    ].filter(({ text }) => text.trim());
    return (
        <div class="stack">
            <LongList items={run.problems ?? []} first={LISTED_MAX}>
                {(shown) => shown.map((text) => <Note tone="bad" text={text} />)}
            </LongList>
            <AffectedGuests guests={run.guests ?? []} />
            {diffs.length === 0 && <p class="muted">{t('noDifference')}</p>}
            {diffs.map((diff) => (
                <details key={diff.label} class="form-more" open={open}>
                    <summary>{diff.label}</summary>
                    <Diff {...diff} />
                </details>
            ))}
        </div>
    );
}

function NodeReview({ node, open }: { node: string; open: boolean }) {
    return (
        <Loaded from={useFresh(node, () => call('GET /cluster/sdn/dry-run', { node }))}>
            {(run) => <Effects run={run} open={open} />}
        </Loaded>
    );
}

function Nodes() {
    const online = onlineNodes();
    const nodes = nodeNames().filter((node) => may('GET /cluster/sdn/dry-run', { node }));
    if (nodes.length === 0)
        return <Note tone="info" text={`${t('noDryRun')} ${lacks('GET /cluster/sdn/dry-run') ?? ''}`} />;
    return nodes.map((node) => (
        <Card key={node} title={node}>
            {online.includes(node) ? (
                <NodeReview node={node} open={node === online[0]} />
            ) : (
                <Note tone="info" text={t('catchesUp')} />
            )}
        </Card>
    ));
}

function Buttons({ changes, onApply }: { changes: Change[]; onApply: () => void }) {
    const [task, setTask] = useState<string>();
    const progress = taskProgress.value.get(task ?? '');
    const start = async () => {
        const answer = await call('PUT /cluster/sdn', {});
        setTask(parseUpid(answer)?.upid ?? '');
        return answer;
    };
    const apply = async () => {
        setTask('');
        onApply();
        await runChange(t('applyChanges'), start());
        setTask(undefined);
        if (query.peek().get('action') === 'review') closePanel();
    };
    return (
        <div class="row">
            <Button kind="main" busy={task !== undefined} refusal={lacks('PUT /cluster/sdn')} onClick={apply}>
                {t('apply')}
            </Button>
            {task === undefined ? (
                changes.length > 0 && <DiscardButton changes={changes} />
            ) : (
                <>
                    <progress
                        class="net-progress"
                        aria-label={t('applyChanges')}
                        {...(progress && { value: progress.share })}
                    />
                    <span class="muted">{progress?.detail}</span>
                </>
            )}
        </div>
    );
}

export function Review() {
    const pending = changesOf(useSdn());
    const [applied, setApplied] = useState<Change[]>(); // they cease to be pending before the nodes have them
    const changes = applied ?? pending;
    return (
        <WidePanel title={t('pendingChanges')}>
            <LongList items={changes} first={LISTED_MAX}>
                {(shown) => (
                    <ul class="net-changes">
                        {shown.map((change) => (
                            <li>
                                {describe(change)} <ChangeMark state={change.state} />
                            </li>
                        ))}
                        {changes.length === 0 && <li class="muted">{t('noChanges')}</li>}
                    </ul>
                )}
            </LongList>
            <Buttons changes={changes} onApply={() => setApplied(pending)} />
            <Nodes />
        </WidePanel>
    );
}
