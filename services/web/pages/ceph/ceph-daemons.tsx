// The monitors, managers and metadata servers of Ceph, and the actions that OSDs share with them.
import { lacks } from '../../app/rights';
import { query } from '../../app/router';
import { toText } from '../../core/schema';
import { nodeNames } from '../../forms/choices';
import { useFreshApi, type Row } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel, openPanel } from '../../forms/panel';
import { Section, type RowAction } from '../../forms/section';
import { Button } from '../../ui/button';
import { Note } from '../../ui/note';
import { t } from '../../texts/ceph';
import { CEPH, anyNode } from './ceph-shared';

const ID_PARAMETERS = { mon: 'monid', mgr: 'id', mds: 'name' };
type Kind = keyof typeof ID_PARAMETERS;

/** Shows Ceph's objection before the user presses the button. `daemon` is such as "osd.3". */
export function Safety({ daemon, action }: { daemon: string; action: 'stop' | 'destroy' }) {
    const [service, id] = daemon.split('.');
    const { data } = useFreshApi<Row>(`GET ${CEPH}/cmd-safety`, { node: anyNode(), service, id, action });
    return data && !data.safe ? (
        <Note tone="bad" text={t('unsafe', { reason: toText(data.status) })} />
    ) : null;
}

const safetyOf = (daemon: string, action: 'stop' | 'destroy') => () =>
    !daemon.startsWith('mgr.') && <Safety daemon={daemon} action={action} />;

/** Start, stop and restart. */
export function powerActions(daemonOf: (row: Row) => string, runs: (row: Row) => boolean): RowAction[] {
    const action = (name: 'start' | 'stop' | 'restart'): RowAction => ({
        name,
        icon: name === 'start' ? 'play' : name,
        label: t(name),
        applies: (row) => Boolean(row.host) && runs(row) !== (name === 'start'),
        form: (row) => ({
            method: `POST ${CEPH}/${name}`,
            fixed: { node: toText(row.host), service: daemonOf(row) },
            labels: { force: t('force') },
            help: { force: '' },
            preview: name === 'start' ? undefined : safetyOf(daemonOf(row), 'stop'),
            wait: true,
        }),
    });
    return [action('start'), action('restart'), action('stop')];
}

export function RollingButton() {
    return (
        <Button
            icon="restart"
            refusal={lacks('POST /cluster/ceph/restart-bulk')}
            onClick={() => openPanel({ action: 'roll' })}
        >
            {t('restartAll')}
        </Button>
    );
}

export function rollingPanel(kind: Kind | 'osd') {
    if (query.value.get('action') !== 'roll') return undefined;
    return (
        <FormPanel
            title={t('restartAll')}
            verb={t('restart')}
            method="POST /cluster/ceph/restart-bulk"
            initial={{ 'service-type': kind }}
            first={['service-type', 'only-outdated']}
            labels={{ 'service-type': t('kind'), 'only-outdated': t('onlyOutdated') }}
            help={{ 'only-outdated': '' }}
            choices={{
                'service-type': (['mon', 'mgr', 'osd', 'mds'] as const).map((value) => ({
                    value,
                    label: t(value === 'osd' ? 'osds' : value),
                })),
            }}
            onClose={closePanel}
        >
            <p>{t('restartNote')}</p>
        </FormPanel>
    );
}

function State({ state }: { state: string }) {
    return <span class={['stopped', 'unknown'].includes(state) ? 'bad' : 'ok'}>{t.known(state)}</span>;
}

export function Daemons({ kind }: { kind: Kind }) {
    const id = ID_PARAMETERS[kind];
    const daemonOf = (row: Row) => `${kind}.${toText(row.name)}`;
    const destroy: RowAction = {
        name: 'destroy',
        icon: 'trash',
        label: t('destroy'),
        form: (row) => ({
            method: `DELETE ${CEPH}/${kind}/{${id}}`,
            fixed: { node: anyNode(), [id]: toText(row.name) },
            labels: { force: t('force') },
            preview: safetyOf(daemonOf(row), 'destroy'),
            destroys: true,
            wait: true,
        }),
    };
    return (
        <Section
            thing={kind}
            title={t(kind)}
            api={`${CEPH}/${kind}`}
            id="name"
            params={{ node: anyNode() }}
            columns={[
                { title: t('name'), cell: daemonOf },
                { title: t('node'), cell: (row) => toText(row.host), minor: true },
                { title: t('state'), cell: (row) => <State state={toText(row.state)} /> },
                { title: t('address'), cell: (row) => toText(row.addr).replace(/\/\d+$/, ''), minor: true },
                { title: t('version'), cell: (row) => toText(row.ceph_version_short), minor: true },
            ]}
            empty={t(`${kind}Empty`)}
            add={{
                fixed: {},
                first: ['node', 'hotstandby'],
                choices: { node: nodeNames() },
                labels: { hotstandby: t('hotStandby') },
                help: { hotstandby: '' },
            }}
            edit={() => false}
            remove={() => false}
            actions={[
                ...powerActions(daemonOf, (row) => !['stopped', 'unknown'].includes(toText(row.state))),
                destroy,
            ]}
            panel={rollingPanel(kind)}
        >
            <RollingButton />
        </Section>
    );
}
