// Says whether a node or guest is protected, and which switch is off.
import { call } from '../../app/api';
import { say } from '../../app/messages';
import { findGuest } from '../../app/resources';
import { lacks } from '../../app/rights';
import { isOn } from '../../core/schema';
import { runChange, useFresh, type Row } from '../../forms/data';
import { Button } from '../../ui/button';
import { Icon } from '../../ui/icon';
import { Note } from '../../ui/note';
import { Card, Loaded } from '../../ui/parts';
import { t } from '../../texts/firewall';
import { CLUSTER, keyOf, lacksIn, read, type Scope, type ScopeProps, type Status } from './firewall-scope';
import { allowDhcp, interfaceSwitch, scopeSwitch, type Switch } from './firewall-switches';

const STATUS_MS = 5000;

function useStatus(scope: Scope) {
    return useFresh(keyOf(scope, 'status'), () => read<Status>(scope, 'status'), STATUS_MS);
}

/** Returns the interfaces that use DHCP, while the option for it is off. */
function lackingDhcp({ interfaces = [] }: Status) {
    return interfaces.filter((one) => isOn(one['lacks-dhcp']));
}

/** Returns the names of those whose DHCP the guest's firewall blocks. */
function blockedDhcp(status: Status): string[] {
    return lackingDhcp(status).flatMap(({ name = '', firewall }) =>
        isOn(status.enabled) && isOn(firewall) ? name : [],
    );
}

function DhcpNote({ scope, status }: ScopeProps & { status: Status }) {
    const names = blockedDhcp(status).join(', ');
    const run = () => void runChange(t('allowDhcp'), allowDhcp(scope));
    const cure = { label: t('allowDhcp'), refusal: lacksIn(scope, 'PUT', 'options'), run };
    return names ? <Note tone="bad" text={t('blocksDhcp', { names })} cure={cure} /> : null;
}

function switchesOf(scope: Scope, status: Status): Switch[] {
    const guest = scope.kind === 'guest' && findGuest(String(scope.params.vmid));
    const interfaces = (status.interfaces ?? []).flatMap(
        ({ name = '', firewall, 'lacks-dhcp': lacksDhcp }) =>
            guest ? interfaceSwitch(guest, name, isOn(firewall), isOn(lacksDhcp)) : [],
    );
    const isClusterOn = isOn(status['cluster-enabled']);
    // A switch of the cluster that nobody has set does not concern a guest.
    const needsCluster = isClusterOn || !isOn(status['cluster-allows']);
    return [
        ...(needsCluster ? [scopeSwitch(CLUSTER, isClusterOn)] : []),
        scopeSwitch(scope, isOn(status.enabled), lackingDhcp(status).length > 0),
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
    const { state, 'local-networks': networks = [] } = status;
    // The list repeats the advice on DHCP, after the name of the interface.
    const faults = (status.faults ?? []).filter(
        (fault) => !blockedDhcp(status).includes(fault.split(':')[0]),
    );
    const resume = () =>
        runChange(
            t('resume'),
            call('PUT /nodes/{node}/firewall/suspension', { node: scope.params.node, suspended: 0 }),
        );
    return (
        <>
            <DhcpNote {...{ scope, status }} />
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
                    <Button
                        kind="main"
                        refusal={lacks('PUT /nodes/{node}/firewall/suspension', scope.params)}
                        onClick={resume}
                    >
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
                            <Note key={fault} tone="bad" text={say(fault)} />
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
    if (!status || (status.state === 'protected' && blockedDhcp(status).length === 0)) return null;
    const text = `${headlineOf(scope, status)}. ${causeOf(scope, status)}`;
    return (
        <div class="fw-warning">
            {status.state !== 'protected' && (
                <Note text={text} cure={{ label: t('showStatus'), href: scope.href('status') }} />
            )}
            <DhcpNote {...{ scope, status }} />
        </div>
    );
}

/** The same for the cluster and a vnet, which have only their switch. */
export function SwitchWarning({ scope }: ScopeProps) {
    const options = useFresh(keyOf(scope, 'options'), () => read<Row>(scope, 'options')).data;
    if (!options || isOn(options.enable)) return null;
    const { refusal, flip } = scopeSwitch(scope, false);
    const state = scope.kind === 'cluster' && options.enable === undefined ? 'unset' : 'off';
    return (
        <div class="fw-warning">
            <Note
                text={t.known(`${scope.kind}-${state}`)}
                cure={{ label: t('turnOn'), refusal, run: flip }}
            />
        </div>
    );
}
