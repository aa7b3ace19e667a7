// One recovery plan: its verbs, its state, its runs, and the report of one of them.
import { call, request } from '../../app/api';
import { say } from '../../app/messages';
import type { Result } from '../../app/methods';
import { lacks } from '../../app/rights';
import { go, query } from '../../app/router';
import { describeAbsence } from '../../app/site-reader';
import { tasks } from '../../app/tasks';
import { isUnfinished, VERBS, type Plan } from '../../core/recovery';
import { outcomeOf } from '../../core/task';
import { runChange, useFresh } from '../../forms/data';
import { t as common } from '../../texts/common';
import { t as places } from '../../texts/places';
import { t } from '../../texts/recovery';
import { Button } from '../../ui/button';
import { Note } from '../../ui/note';
import { Card, Facts, Head, Loaded, Table, type Column } from '../../ui/parts';
import { formatDuration, formatTime } from '../../words/format';
import type { PlaceProps } from '../places';
import { ReportCard } from './recovery-report';
import { describePlace, State } from './recovery-state';
import { runVerb, VERB_ICONS, verbRefusal } from './recovery-verbs';

type Run = Result<'GET /cluster/recovery/{plan}/runs'>[number];

const RUNNING_MS = 1000;
const IDLE_MS = 15_000;

/** Without a wish, the report is that of the last run, or else that of the last check. */
async function readPlan(plan: string, wanted: string | null) {
    const [row, runs] = await Promise.all([
        call('GET /cluster/recovery/{plan}', { plan }),
        call('GET /cluster/recovery/{plan}/runs', { plan }),
    ]);
    const shown = runs.find(({ run }) => String(run) === wanted) ?? runs.find(({ run }) => run) ?? runs.at(0);
    const report = shown && (await call('GET /cluster/recovery/{plan}/report', { plan, run: shown.run }));
    return { row, runs, report };
}

function Verbs({ row }: { row: Plan }) {
    return (
        <div class="row">
            {VERBS.map((verb) => (
                <Button
                    key={verb}
                    icon={VERB_ICONS[verb]}
                    kind={verb === 'recover' ? 'bad' : undefined}
                    refusal={verbRefusal(row, verb)}
                    onClick={() => runVerb(row, verb)}
                >
                    {t(verb)}
                </Button>
            ))}
        </div>
    );
}

function Alerts({ row }: { row: Plan }) {
    const { site = '', unfenced, problem, difference, left, status, 'rehearsal-error': error } = row;
    const absence = describeAbsence(site);
    const verb = isUnfinished(row) && VERBS.find((one) => one === row.verb && one !== 'check');
    if (!absence && !unfenced && !problem && !error && !verb && !difference && !left) return null;
    const accept = {
        label: t('accept'),
        refusal: lacks('DELETE /cluster/recovery/{plan}'),
        run: () =>
            runChange(
                `${t('accept')} · ${row.plan}`,
                request('POST /cluster/recovery/{plan}/accept', { plan: row.plan }),
            ),
    };
    return (
        <div class="risks unprinted">
            {absence && <Note text={absence} />}
            {!!unfenced && <Note tone="bad" text={t('unfenced', { count: unfenced, site })} />}
            {problem && <Note tone={status === 'failing' ? 'bad' : 'warn'} text={say(problem)} />}
            {left && <Note text={t('left', { ids: left })} cure={accept} />}
            {difference && <Note text={t('differs', { first: say(difference) })} cure={accept} />}
            {error && <Note text={t('rehearsalFailed', { error: say(error) })} />}
            {verb && (
                <Note
                    text={t('unfinished')}
                    cure={{
                        label: t('again'),
                        refusal: verbRefusal(row, verb),
                        run: () => runVerb(row, verb),
                    }}
                />
            )}
        </div>
    );
}

function Settings({ row }: { row: Plan }) {
    const age = row['data-age'];
    const edit = (
        <Button
            icon="edit"
            refusal={lacks('PUT /cluster/recovery/{plan}')}
            onClick={() => go(`/recovery/${row.plan}/edit`)}
        >
            {common('edit')}
        </Button>
    );
    return (
        <Card title={t('plan')} action={edit}>
            <Facts
                facts={[
                    [common('status'), <State state={row.status} />],
                    [t('checked'), row.checked && formatTime(row.checked)],
                    [common('guests'), row.count],
                    [t('place'), describePlace(row)],
                    [t('backups'), row.storage],
                    [t('dataAge'), age !== undefined && formatDuration(age)],
                    [t('rehearsed'), row.rehearsed ? formatTime(row.rehearsed) : t('never')],
                    [t('schedule'), row.schedule],
                    [t('comment'), row.comment],
                ]}
            />
        </Card>
    );
}

function Runs({ plan, runs, shown }: { plan: string; runs: Run[]; shown?: number }) {
    const link = ({ run, verb }: Run) => {
        const text = t.known(`run-${verb}`);
        return run === shown ? <b>{text}</b> : <a href={`/recovery/${plan}?run=${run}`}>{text}</a>;
    };
    const columns: Column<Run>[] = [
        { title: common('type'), cell: link },
        { title: t('started'), cell: ({ started }) => started && formatTime(started) },
        { title: t('result'), cell: ({ result }) => <State state={result} /> },
    ];
    return (
        <Card title={t('runs')}>
            <Table label={t('runs')} columns={columns} rows={runs} empty={t('noRuns')} />
        </Card>
    );
}

export default function RecoveryPlan({ params: { plan } }: PlaceProps) {
    const wanted = query.value.get('run');
    const isBusy = tasks.value.some(
        ({ type, status }) => type.startsWith('plan') && outcomeOf(status) === 'running',
    );
    const state = useFresh(`${plan} ${wanted}`, () => readPlan(plan, wanted), isBusy ? RUNNING_MS : IDLE_MS);
    return (
        <>
            <Head title={plan} detail={<a href="/recovery">{places('recovery')}</a>}>
                {state.data && <Verbs row={state.data.row} />}
            </Head>
            <div class="page">
                <Loaded from={state}>
                    {({ row, runs, report }) => (
                        <>
                            <Alerts row={row} />
                            {report && <ReportCard report={report} />}
                            <div class="cards unprinted">
                                <Settings row={row} />
                                <Runs plan={plan} runs={runs} shown={report?.run} />
                            </div>
                        </>
                    )}
                </Loaded>
            </div>
        </>
    );
}
