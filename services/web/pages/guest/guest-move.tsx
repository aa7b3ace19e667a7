// Moves a guest to another site. The server proposes the inputs, and checks them again after each change.
import { useEffect, useRef, useState } from 'preact/hooks';
import { describeError, request } from '../../app/api';
import { nameGuests } from '../../app/guest-calls';
import { say } from '../../app/messages';
import type { Result } from '../../app/methods';
import { go } from '../../app/router';
import { currentSite } from '../../app/site';
import { findSite, sites } from '../../app/sites';
import { filled } from '../../core/form-request';
import type { Params } from '../../core/request';
import { isOn, toText, type Values } from '../../core/schema';
import { LOCAL } from '../../core/site';
import { placeOfTask } from '../../core/task';
import { Form } from '../../forms/form';
import { Pairs } from '../../forms/pairs';
import { closePanel, Panel } from '../../forms/panel';
import type { FormNote } from '../../forms/use-form';
import { t as common } from '../../texts/common';
import { t as actions } from '../../texts/guest-actions';
import { moveTexts, t } from '../../texts/site-move';
import { Note } from '../../ui/note';
import type { GuestProps } from './guest-tabs';

type Proposal = Result<'GET /cluster/sites/move'>;

const MOVE = 'POST /cluster/sites/move';
const TYPING_MS = 400;
const PROPOSED = ['target-vmid', 'target-node', 'target-storage', 'target-bridge'] as const;

/** The last proposal stays while the next one is on its way, but only that for the present inputs allows the move. */
function useProposal(fixed: Params) {
    const [last, setLast] = useState<{ key?: string; proposal: Proposal; error?: unknown }>({ proposal: {} });
    const asked = useRef({ key: '', timer: 0 }).current;
    useEffect(() => () => clearTimeout(asked.timer), []);
    const { proposal } = last;
    const check = async (key: string) => {
        const answer = await request<Proposal>('GET /cluster/sites/move', {
            ...fixed,
            ...JSON.parse(key),
        }).then(
            (found) => ({ proposal: found }),
            (error: unknown) => ({ proposal, error }),
        );
        if (key === asked.key) setLast({ key, ...answer });
    };
    const propose = (edits: Values): Values => {
        const key = JSON.stringify(filled(edits));
        if (key !== asked.key) {
            clearTimeout(asked.timer);
            asked.timer = setTimeout(() => check(key), asked.key ? TYPING_MS : 0);
            asked.key = key;
        }
        return Object.fromEntries(PROPOSED.map((name) => [name, toText(proposal[name])]));
    };
    const again = () => {
        setLast({ proposal });
        void check(asked.key);
    };
    const notes = (): FormNote[] => {
        if (last.key !== asked.key) return [{ text: t('checking'), tone: 'info', blocks: true }];
        const problems = last.error ? [describeError(last.error)] : (proposal.problems ?? []).map(say);
        const warnings = (proposal.warnings ?? []).map((text) => ({ text: say(text) }));
        if (!problems.length) return [{ text: t.known(proposal.method ?? ''), tone: 'info' }, ...warnings];
        const cure = { label: actions('checkAgain'), run: again };
        return problems.map((text, at) => ({ text, tone: 'bad', blocks: true, cure: at ? undefined : cure }));
    };
    return { proposal, propose, notes };
}

function MoveForm({ guest, to }: GuestProps & { to: string }) {
    const fixed = { vmid: guest.vmid, from: currentSite, to };
    const { proposal, propose, notes } = useProposal(fixed);
    const { nodes = [], storages = [], bridges = [], address = '' } = proposal;
    const title = `${actions('move')} · ${nameGuests([guest])}`;
    // The task runs in the local cluster, so the form must not follow it at the guest's site.
    const send = async (params: Values) => ({ log: placeOfTask(await request<string>(MOVE, params), LOCAL) });
    return (
        <Form
            title={title}
            verb={t('move')}
            method={MOVE}
            fixed={fixed}
            {...moveTexts()}
            initial={propose}
            first={[...PROPOSED, 'via', 'delete']}
            extra={{ 'target-node': { type: 'string', required: true } }}
            absent={(values) => [
                ...['target-storage', 'target-bridge'].filter((name) => !values[name]),
                ...(proposal.method === 'import' ? ['delete', 'bwlimit'] : []),
                ...(findSite(currentSite)?.type === 'pve' ? [] : ['via']),
            ]}
            choices={{ 'target-node': nodes }}
            effective={{ address, 'target-vmid': toText(proposal['target-vmid']) }}
            controls={{
                'target-storage': (input) => <Pairs {...input} targets={storages} />,
                'target-bridge': (input) => <Pairs {...input} targets={bridges} />,
            }}
            notes={notes}
            question={(params) =>
                isOn(params.delete) ? { title, verb: t('move'), lost: [t('lost')] } : undefined
            }
            send={send}
            done={() => common('taskStarted', { label: title })}
            onDone={(answer) => go((answer as { log: string }).log)}
            onClose={closePanel}
        />
    );
}

export default function GuestMove({ guest }: GuestProps) {
    const able = sites.value.filter(({ type, admin }) => type === 'atoll' && admin).map(({ site }) => site);
    const targets = [LOCAL, ...able].filter((site) => site !== currentSite);
    const [to = targets[0], setTo] = useState<string>();
    return (
        <Panel title={actions('move')} onClose={closePanel}>
            {to ? (
                <>
                    <label class="field">
                        {t('to')}
                        <select name="to" value={to} onChange={(event) => setTo(event.currentTarget.value)}>
                            {targets.map((site) => (
                                <option key={site} value={site}>
                                    {site === LOCAL ? t('local') : site}
                                </option>
                            ))}
                        </select>
                    </label>
                    <MoveForm key={to} guest={guest} to={to} />
                </>
            ) : (
                <Note text={t('noTarget')} cure={{ label: t('addSite'), href: '/sites?add=1' }} />
            )}
        </Panel>
    );
}
