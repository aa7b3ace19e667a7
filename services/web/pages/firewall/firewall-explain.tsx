// Asks the firewall what it does with a new connection, and shows each filter on the way.
import { useState } from 'preact/hooks';
import type { Result } from '../../app/methods';
import { findGuest, resourcesOf } from '../../app/resources';
import { may } from '../../app/rights';
import { saySentence } from '../../app/sentences';
import type { Option } from '../../core/choice';
import { addressOfRule, isIcmp } from '../../core/network/firewall';
import { addressesOf } from '../../core/resource';
import type { Values } from '../../core/schema';
import { Form } from '../../forms/form';
import { t as common } from '../../texts/common';
import { t } from '../../texts/firewall';
import { explainTexts } from '../../texts/firewall-inputs';
import { PROTOCOLS } from './firewall-rule-form';
import type { ScopeProps } from './firewall-scope';
import { serviceOf } from './firewall-sentence';
import { outcomeOf, VerdictIcon } from './firewall-verdict';

type Explanation = Result<'GET /cluster/firewall/explain'>;

function listEnds(): Option[] {
    const nodes = resourcesOf('node').filter(({ node }) => may('GET /nodes/{node}/firewall/rules', { node }));
    return [
        ...nodes.map(({ node }) => ({ value: node, label: node, detail: common('node') })),
        ...resourcesOf('qemu', 'lxc').map(({ vmid, name }) => ({
            value: String(vmid),
            label: `${name} (${vmid})`,
        })),
    ];
}

function isAddress(end = ''): boolean {
    return /^\d+(\.\d+){3}$|:/.test(end);
}

/** Returns undefined unless the end is a whole guest. Its row does not tell which interface has which address. */
function knownAddresses(end = ''): string[] | undefined {
    const guest = findGuest(end);
    return guest && addressesOf(guest);
}

/** Proposes the known addresses of guests, in the IP version of the other end. */
function proposeAddresses(values: Values): Values {
    const needsIpv6 =
        [values.from, values.to, values.source, values.dest].some((end) => end?.includes(':')) ||
        /v6/.test(values.proto ?? '');
    const choose = (end: string) => knownAddresses(end)?.find((one) => one.includes(':') === needsIpv6) ?? '';
    return { source: choose(values.from), dest: choose(values.to) };
}

function missingAddresses(values: Values): string[] {
    const lacks = (end: string, given: string) =>
        !given && knownAddresses(end)?.length === 0 ? findGuest(end)!.name : [];
    return [lacks(values.from, values.source), lacks(values.to, values.dest)].flat();
}

function Answer({
    verdict,
    message = '',
    source = '',
    dest = '',
    steps = [],
    notes = [],
    port,
}: Explanation & { port: string }) {
    // The message quotes the step that decides.
    const deciding = steps
        .filter(({ place = '', reason = '' }) => message.includes(place) && message.includes(reason))
        .at(-1);
    return (
        <div class="fw-status fw-answer">
            <h2>
                <VerdictIcon action={verdict} />
                {outcomeOf(verdict)}: {source} → {dest}, {port}
            </h2>
            {!deciding && <p>{saySentence(message)}</p>}
            {deciding && notes.length > 0 && <p>{notes.map(saySentence).join(' ')}</p>}
            <ol class="fw-rules">
                {steps.map((step) => (
                    <li key={step.place} aria-current={step === deciding || undefined}>
                        <VerdictIcon action={step.verdict} />
                        <div class="fw-text">
                            <b>{outcomeOf(step.verdict)}</b>: {saySentence(step.place ?? '')}{' '}
                            {step === deciding && <span class="tag">{t('decides')}</span>}
                            <small>{saySentence(step.reason ?? '')}</small>
                        </div>
                        {addressOfRule(step) && (
                            <a class="btn" href={addressOfRule(step)}>
                                {t('showRule')}
                            </a>
                        )}
                    </li>
                ))}
            </ol>
        </div>
    );
}

export function Explain({ scope }: ScopeProps) {
    const [round, setRound] = useState(0);
    const ends = listEnds();
    const to = String(scope.params.vmid ?? scope.params.node ?? '');
    return (
        <div class="page">
            <div class="card fw-explain">
                <Form
                    key={round}
                    {...explainTexts()}
                    method="GET /cluster/firewall/explain"
                    title={t('explain')}
                    verb={t('explain')}
                    first={['from', 'to', 'proto', 'dport', 'icmp-type', 'source', 'dest']}
                    initial={(edits) => ({ to, proto: 'tcp', ...proposeAddresses({ to, ...edits }) })}
                    notes={(values) => {
                        const names = missingAddresses(values).join(', ');
                        return [names !== '' && { text: t('needsAddresses', { names }), tone: 'info' }];
                    }}
                    suggestions={{ from: ends, to: ends, proto: PROTOCOLS }}
                    absent={({ from, to, proto }) => [
                        ...(isIcmp(proto) ? ['dport', 'sport'] : ['icmp-type']),
                        ...(isAddress(from) ? ['source'] : []),
                        ...(isAddress(to) ? ['dest'] : []),
                    ]}
                    result={(answer, params) => (
                        <Answer {...(answer as Explanation)} port={serviceOf(params)} />
                    )}
                    onClose={() => setRound(round + 1)}
                >
                    <p class="muted">{t('explainHelp')}</p>
                </Form>
            </div>
        </div>
    );
}
