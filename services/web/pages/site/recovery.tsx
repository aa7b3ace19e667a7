// The list of recovery plans.
import { request } from '../../app/api';
import { say } from '../../app/messages';
import { lacks } from '../../app/rights';
import { go } from '../../app/router';
import { VERBS, type Plan } from '../../core/recovery';
import type { Row } from '../../forms/data';
import { Section, type RowAction } from '../../forms/section';
import { t as common } from '../../texts/common';
import { t as places } from '../../texts/places';
import { t } from '../../texts/recovery';
import { Button } from '../../ui/button';
import type { Column } from '../../ui/parts';
import { previewed } from '../../ui/preview';
import { formatAge, formatDuration } from '../../words/format';
import { BackupTabs } from '../backup/backup-tabs';
import { Claims } from './recovery-claims';
import { describePlace, State } from './recovery-state';
import { runVerb, VERB_ICONS, verbRefusal } from './recovery-verbs';

function showStatus({ status, problem, difference, left, unfenced, site = '' }: Plan) {
    const change = left ? t('left', { ids: left }) : difference;
    const detail = unfenced ? t('unfenced', { count: unfenced, site }) : say(problem ?? change ?? '');
    return (
        <>
            <State state={status} />
            {detail && <small class="warn">{detail}</small>}
        </>
    );
}

function columns(): Column<Row>[] {
    const own: Column<Plan>[] = [
        { title: common('name'), cell: ({ plan }) => plan },
        { title: common('status'), cell: showStatus },
        { title: common('guests'), cell: ({ count }) => count, minor: true },
        { title: t('place'), cell: describePlace, minor: true },
        {
            title: t('dataAge'),
            cell: ({ 'data-age': age }) => age !== undefined && formatDuration(age),
            minor: true,
        },
        {
            title: t('rehearsed'),
            cell: ({ rehearsed }) => (rehearsed ? formatAge(rehearsed) : t('never')),
            minor: true,
        },
        {
            title: t('lastRun'),
            cell: ({ verb, result }) => verb && <State verb={verb} state={result} />,
            minor: true,
        },
    ];
    return own as Column<Row>[];
}

function actions(): RowAction[] {
    const edit = ({ plan }: Row) => go(`/recovery/${plan}/edit`);
    return [
        {
            name: 'edit',
            icon: 'edit',
            label: common('edit'),
            refusal: lacks('PUT /cluster/recovery/{plan}'),
            run: edit,
        },
        ...VERBS.map((verb) => ({
            name: verb,
            icon: VERB_ICONS[verb],
            label: t(verb),
            applies: (row: Row) => !verbRefusal(row as Plan, verb),
            run: (row: Row) => void runVerb(row as Plan, verb),
        })),
    ];
}

function removal({ plan = '', place }: Plan) {
    return {
        kept: [t('keptGuests')],
        ...previewed({
            calls: [(params) => request('DELETE /cluster/recovery/{plan}', { plan, ...params })],
            name: plan,
            options: place === 'there' ? [] : [{ name: 'force', label: t('forceRemoval') }],
        }),
    };
}

export default function Recovery() {
    return (
        <>
            <BackupTabs current="/recovery" />
            <Section
                thing="plan"
                title={places('recovery')}
                api="/cluster/recovery"
                id="plan"
                columns={columns()}

                empty={t('empty')}
                link={({ plan }) => `/recovery/${plan}`}
                add={false}
                edit={() => false}
                actions={actions()}
                remove={(row) => removal(row as Plan)}
            >
                <Button
                    kind="main"
                    icon="plus"
                    refusal={lacks('POST /cluster/recovery')}
                    onClick={() => go('/create/plan')}
                >
                    {common('add')}
                </Button>
            </Section>
            <Claims />
        </>
    );
}
