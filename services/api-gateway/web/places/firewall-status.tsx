// Says whether a node or guest is protected, and which switch is off.
import { call } from '../app/api';
import { findGuest } from '../app/resources';
import { lacks } from '../app/rights';
import { isOn } from '../core/schema';
import { runChange, useFresh, type Row } from '../forms/data';
import { Button } from '../ui/button';
import { Icon } from '../ui/icon';
import { Note } from '../ui/note';
import { Card, Loaded } from '../ui/parts';
import { t } from '../texts/firewall';
import { CLUSTER, keyOf, read, type Scope, type ScopeProps, type Status } from './firewall-scope';
import { interfaceSwitch, scopeSwitch, type Switch } from './firewall-switches';

const STATUS_MS = 5000;

function useStatus(scope: Scope) {
    return useFresh(keyOf(scope, 'status'), () => read<Status>(scope, 'status'), STATUS_MS);
}

function switchesOf(scope: Scope, status: Status): Switch[] {
    const guest = scope.kind === 'guest' && findGuest(String(scope.params.vmid));
    const interfaces = (status.interfaces ?? []).flatMap(({ name = '', firewall }) =>
        guest ? interfaceSwitch(guest, name, isOn(firewall)) : [],
    );
    return [
        scopeSwitch(CLUSTER, isOn(status['cluster-enabled'])),
        scopeSwitch(scope, isOn(status.enabled)),
        ...interfaces,
    ];
}

function headlineOf({ kind }: Scope, { state }: Status): string {
    return t.known(`${kind}-${state}`);
}

function causeOf(scope: Scope, status: Status): string {
    const off = switchesOf(scope, status).filter(({ on }) => !on);
    if (status.state === 'error') return status.message ?? '';
    if (isOn(status.suspended)) return t('suspended');
    if (off.length > 0) return t('switchesOff', { names: off.map(({ owner }) => owner).join(', ') });
    return t(status.state === 'off' ? 'noInterface' : 'allOn');
}

function SwitchRow({ label, on, refusal, flip }: Switch) {
    const verb = t(on ? 'turnOff' : 'turnOn');
    return (
        <li>
            <Icon name={on ? 'check' : 'x'} tone={on ? 'ok' : 'bad'} />
            <span class="fw-text">
                {label}: <b>{t(on ? 'on' : 'off')}</b>
            </span>
            <Button
                kind={on || refusal ? undefined : 'main'}
                label={`${verb}: ${label}`}
                refusal={refusal}
                onClick={flip}
            >
                {verb}
            </Button>
        </li>
    );
}

function Report({ scope, status }: ScopeProps & { status: Status }) {
    const { state, faults = [], 'local-networks': networks = [] } = status;
    const resume = () =>
        runChange(
            t('resume'),
            call('PUT /nodes/{node}/firewall/suspension', { node: scope.params.node, suspended: 0 }),
        );
    return (
        <>
            <section class="card fw-status">
                <h2>
                    {state === 'protected' ? (
                        <Icon name="lock" tone="ok" />
                    ) : (
                        <Icon name="warning" tone={state === 'partial' ? 'warn' : 'bad'} />
                    )}
                    {headlineOf(scope, status)}
                </h2>
                <p>{causeOf(scope, status)}</p>
                {isOn(status.suspended) && (
                    <Button kind="main" refusal={lacks(...CLUSTER.needs)} onClick={resume}>
                        {t('resume')}
                    </Button>
                )}
                <ul class="fw-rules">
                    {switchesOf(scope, status).map((one) => (
                        <SwitchRow key={one.label} {...one} />
                    ))}
                </ul>
                {networks.length > 0 && (
                    <p class="muted">{t('localNetworks', { networks: networks.join(', ') })}</p>
                )}
            </section>
            {faults.length > 0 && (
                <Card title={t('faults')}>
                    <div class="stack">
                        {faults.map((fault) => (
                            <Note key={fault} tone="bad" text={fault} />
                        ))}
                    </div>
                </Card>
            )}
        </>
    );
}

export function StatusView({ scope }: ScopeProps) {
    return (
        <div class="page">
            <Loaded from={useStatus(scope)}>{(status) => <Report {...{ scope, status }} />}</Loaded>
        </div>
    );
}

/** Stands above the other views of a node or guest while its rules are not all in force. */
export function StatusWarning({ scope }: ScopeProps) {
    const status = useStatus(scope).data;
    if (!status || status.state === 'protected') return null;
    const text = `${headlineOf(scope, status)}. ${causeOf(scope, status)}`;
    return (
        <div class="fw-warning">
            <Note text={text} cure={{ label: t('showStatus'), href: scope.href('status') }} />
        </div>
    );
}

/** The same for the cluster and a vnet, which have only their switch. */
export function SwitchWarning({ scope }: ScopeProps) {
    const options = useFresh(keyOf(scope, 'options'), () => read<Row>(scope, 'options')).data;
    if (!options || isOn(options.enable)) return null;
    const { refusal, flip } = scopeSwitch(scope, false);
    return (
        <div class="fw-warning">
            <Note text={t.known(`${scope.kind}-off`)} cure={{ label: t('turnOn'), refusal, run: flip }} />
        </div>
    );
}
