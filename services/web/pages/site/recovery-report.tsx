// The report of one run of a plan. It shows each step of each guest while the run lasts, and it can be printed.
import './recovery.css';
import { say } from '../../app/messages';
import { GROUP_NAMES, stateOfStep, type GuestReport, type Report } from '../../core/recovery';
import { atSite } from '../../core/site';
import { placeOfTask } from '../../core/task';
import { t as common } from '../../texts/common';
import { t } from '../../texts/recovery';
import { Button } from '../../ui/button';
import { Note } from '../../ui/note';
import { Card, Facts } from '../../ui/parts';
import { formatDuration } from '../../words/format';
import { language } from '../../words/words';
import { describePlace, State, StateShape } from './recovery-state';

interface Props {
    report: Report;
    guest: GuestReport;
}

const spanOf = (seconds: number | undefined) => seconds !== undefined && formatDuration(seconds);

/** On paper, a time needs its date and its zone. */
function formatFully(seconds: number): string {
    return new Date(seconds * 1000).toLocaleString(language.value, {
        dateStyle: 'medium',
        timeStyle: 'long',
        hourCycle: 'h23',
    });
}

function Steps({ report, guest }: Props) {
    if (!report.steps?.length || guest.state === 'skipped') return null;
    return (
        <ol class="plan-steps row">
            {report.steps.map((step) => {
                const state = stateOfStep(report, guest, step);
                if (!state) return null;
                return (
                    <li key={step} class="name" data-state={state}>
                        <span class="mark" role="img" aria-label={t(`state-${state}`)}>
                            <StateShape state={state} />
                        </span>
                        {t.known(`step-${step}`)}
                    </li>
                );
            })}
        </ol>
    );
}

function GuestLine({ report, guest }: Props) {
    const {
        vmid,
        name = '',
        place,
        check,
        error,
        backup,
        'data-age': age,
        'local-vmid': here = vmid,
    } = guest;
    const { site, goal = Infinity } = report;
    const isCut = guest.state === 'working' && report.result !== 'running';
    const figures = [
        [
            t('dataAge'),
            (age ?? 0) > goal ? (
                <span class="warn">{t('overGoal', { age: formatDuration(age!) })}</span>
            ) : (
                spanOf(age)
            ),
        ],
        [t('recoveryTime'), spanOf(guest['recovery-time'])],
        [t('passed'), check && t.known(`check-${check}`)],
        [t('place'), describePlace({ place, site })],
    ];
    return (
        <div class="plan-guest stack">
            <div class="plan-figures">
                <div>
                    <a href={place === 'here' ? `/guest/${here}` : atSite(site, `/guest/${vmid}`)}>
                        <b>{`${name} (${place === 'here' && here !== vmid ? `${vmid} → ${here}` : vmid})`}</b>
                    </a>
                    <State state={isCut ? 'interrupted' : guest.state} />
                </div>
                {figures.map(([title, value]) => (
                    <div>
                        <small class="muted">{title}</small>
                        <p>{value || '–'}</p>
                    </div>
                ))}
            </div>
            <Steps report={report} guest={guest} />
            {error && <p class="bad">{say(error)}</p>}
            {backup && <small class="muted">{t('fromBackup', { backup })}</small>}
        </div>
    );
}

function Summary({ report }: { report: Report }) {
    const { plan, site, result, started, ended, user, goal, guests = [] } = report;
    const count = guests.filter(({ state }) => state === 'ok' || state === 'skipped').length;
    return (
        <Facts
            facts={[
                [t('result'), <State state={result} />],
                [t('plan'), `${plan} · ${common('siteNamed', { site: site ?? '' })}`],
                [common('guests'), t('guestsDone', { count, total: guests.length })],
                [t('goal'), spanOf(goal)],
                [t('started'), started && formatFully(started)],
                [t('duration'), started && ended && formatDuration(ended - started)],
                [common('user'), user],
            ]}
        />
    );
}

export function ReportCard({ report }: { report: Report }) {
    const { verb, upid, error, notes = [], guests = [] } = report;
    const groupOf = ({ group = GROUP_NAMES.length }: GuestReport) => group;
    const groups = [...new Set(guests.map(groupOf))];
    const titleOf = (group: number) =>
        group < GROUP_NAMES.length
            ? t('group', { number: group + 1 })
            : groups.length > 1
              ? t('otherGuests')
              : common('guests');
    const action = (
        <div class="row unprinted">
            {upid && (
                <a class="btn" href={placeOfTask(upid)}>
                    {common('showLog')}
                </a>
            )}
            <Button onClick={() => print()}>{t('print')}</Button>
        </div>
    );
    return (
        <Card title={t('report', { run: t.known(`run-${verb}`) })} action={action}>
            <div class="plan-report stack">
                <Summary report={report} />
                {error && <Note tone="bad" text={say(error)} />}
                {notes.map((text) => (
                    <Note text={say(text)} />
                ))}
                {groups.map((group) => (
                    <div key={group} class="stack">
                        <h3>{titleOf(group)}</h3>
                        {guests
                            .filter((guest) => groupOf(guest) === group)
                            .map((guest) => (
                                <GuestLine key={guest.vmid} report={report} guest={guest} />
                            ))}
                    </div>
                ))}
            </div>
        </Card>
    );
}
