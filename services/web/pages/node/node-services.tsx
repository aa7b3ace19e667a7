// The services of a node, with their states and actions.
import { call } from '../../app/api';
import { sayTerm } from '../../app/messages';
import { lacks } from '../../app/rights';
import { runChange, useFresh } from '../../forms/data';
import type { Api } from '../../gen/api';
import { confirm } from '../../ui/dialog';
import { Menu, type MenuItem } from '../../ui/menu';
import { Loaded, Table, type Column } from '../../ui/parts';
import { t } from '../../texts/system';

type Service = Api['GET /nodes/{node}/services']['out'][number];

const STATES = {
    active: ['running', 'ok'],
    failed: ['failed', 'bad'],
    inactive: ['stopped', 'muted'],
} as const;

function actionsOf(node: string, row: Service): MenuItem[] {
    const { service = '', essential } = row;
    const refusal = (verb: 'start' | 'stop' | 'restart') =>
        lacks(`POST /nodes/{node}/services/{service}/${verb}`, { node });
    const run = (verb: 'start' | 'stop' | 'restart') => async () => {
        const title = `${t(verb)} · ${service}`;
        const text = t(service === 'lxcfs' ? 'lxcfsText' : `${verb}Text`);
        if (verb !== 'start' && !(await confirm({ title, text, verb: t(verb) }))) return;
        await runChange(title, call(`POST /nodes/{node}/services/{service}/${verb}`, { node, service }));
    };
    if (row['active-state'] !== 'active')
        return [{ icon: 'play', label: t('start'), refusal: refusal('start'), run: run('start') }];
    return [
        { icon: 'restart', label: t('restart'), refusal: refusal('restart'), run: run('restart') },
        {
            icon: 'stop',
            label: t('stop'),
            refusal: essential ? t('essential') : refusal('stop'),
            run: run('stop'),
        },
    ];
}

function State({ state }: { state: string }) {
    const [word, tone] = STATES[state as keyof typeof STATES] ?? [state, 'warn'];
    return <span class={tone}>{t.known(word)}</span>;
}

export default function NodeServices({ node }: { node: string }) {
    const services = useFresh(`services ${node}`, () => call('GET /nodes/{node}/services', { node }), 5000);
    const columns: Column<Service>[] = [
        {
            title: t('service'),
            cell: ({ service }) => <a href={`/node/${node}/journal?unit=${service}`}>{service}</a>,
        },
        { title: t('purpose'), cell: ({ desc = '' }) => sayTerm(desc), minor: true },
        { title: t('state'), cell: (row) => <State state={row['active-state'] ?? ''} /> },
        {
            title: t('actions'),
            cell: (row) => (
                <Menu
                    label={t('actionsFor', { name: row.service ?? '' })}
                    items={() => actionsOf(node, row)}
                />
            ),
        },
    ];
    const isShown = (row: Service) =>
        !row['alias-of'] && row['unit-state'] !== 'not-found' && row.state !== 'unknown';
    return (
        <div class="page">
            <Loaded from={services}>
                {(rows) => (
                    <div class="card section-list">
                        <Table
                            label={t('services')}
                            columns={columns}
                            rows={rows.filter(isShown)}
                            empty={t('noSupervisor')}
                        />
                    </div>
                )}
            </Loaded>
        </div>
    );
}
