// The synchronisation of a realm: now, with a preview, or on a schedule.
import { call, request } from '../../app/api';
import { useLoad } from '../../app/use-api';
import { filled } from '../../core/form-request';
import { isOn, toText, toValues, type Values } from '../../core/schema';
import type { Row } from '../../forms/data';
import { Form } from '../../forms/form';
import { closePanel } from '../../forms/panel';
import { Parameter } from '../../forms/parameter';
import { Section } from '../../forms/section';
import type { FormSpec } from '../../forms/use-form';
import { confirm } from '../../ui/dialog';
import { Loaded } from '../../ui/parts';
import { formatTime } from '../../words/format';
import { syncInputs, t } from '../../texts/realms';
import { ReportView, type Report } from './realm-report';
import { SchedulePreview } from '../backup/schedule-preview';

const OPTIONS = ['scope', 'remove-vanished', 'enable-new'];
const SYNC = 'POST /access/domains/{realm}/sync';

export const hasDirectory = (realm: Row): boolean => realm.type === 'ldap' || realm.type === 'ad';

function optionChoices(values: Values) {
    const removals = [
        { value: 'none', label: t('keepAll') },
        { value: 'acl', label: t('revokeOnly') },
        { value: 'acl;entry', label: t('removeEntries') },
        { value: 'acl;entry;properties', label: t('removeAll') },
    ];
    const own = values['remove-vanished'];
    return {
        scope: (['both', 'users', 'groups'] as const).map((value) => ({ value, label: t(value) })),
        'remove-vanished':
            !own || removals.some(({ value }) => value === own)
                ? removals
                : [...removals, { value: own, label: own }],
    };
}

const preview = (params: Values) => request<Report>(`${SYNC}-preview`, params);

function Preview({ params }: { params: Values }) {
    const report = useLoad(JSON.stringify(params), () => preview(params));
    return <Loaded from={report}>{(data) => <ReportView report={data} />}</Loaded>;
}

/** Reads the directory once more, and asks before anything is lost. */
async function syncAfterAsking(params: Values): Promise<unknown> {
    const { removed = 0, revoked = 0 } = await preview(params);
    const lost = [
        removed > 0 && t('lostEntries', { count: removed }),
        revoked > 0 && t('lostRights', { count: revoked }),
    ];
    const question = {
        title: t('syncQuestion'),
        verb: t('sync'),
        lost: lost.filter((line) => line !== false),
    };
    if (removed + revoked > 0 && !(await confirm(question))) throw new Error(t('notSynced'));
    return request(SYNC, params);
}

export function SyncNow({ realm }: { realm: string }) {
    const settings = useLoad(realm, () => request<Row>('GET /access/domains/{realm}', { realm }));
    const defaults = (text: string) => Object.fromEntries(text.split(',').map((pair) => pair.split('=')));
    const chosen = (values: Values) =>
        filled(Object.fromEntries(OPTIONS.map((name) => [name, values[name] ?? ''])));
    return (
        <Loaded from={settings}>
            {(data) => (
                <Form
                    title={`${t('sync')} · ${realm}`}
                    verb={t('sync')}
                    method={SYNC}
                    fixed={{ realm }}
                    only={OPTIONS}
                    initial={{
                        scope: 'both',
                        'remove-vanished': 'none',
                        ...chosen(defaults(toValues(data)['sync-defaults-options'] ?? '')),
                    }}
                    choices={optionChoices}
                    preview={(values) => <Preview params={{ realm, ...chosen(values) }} />}
                    send={syncAfterAsking}
                    {...syncInputs()}
                    onClose={closePanel}
                />
            )}
        </Loaded>
    );
}

export function SyncJobs() {
    const realms = useLoad('realms', () => call('GET /access/domains', {})).data ?? [];
    const names = realms.filter(hasDirectory).map(({ realm = '' }) => realm);
    const form: Partial<FormSpec> = {
        choices: (values) => ({ ...optionChoices(values), realm: names }),
        controls: {
            schedule: (input) => (
                <div class="stack">
                    <Parameter {...input} />
                    <SchedulePreview schedule={input.value} />
                </div>
            ),
        },
        ...syncInputs(),
    };
    const time = (value: unknown) => (value ? formatTime(Number(value)) : '');
    return (
        <Section
            thing="syncJob"
            title={t('jobs')}
            api="/cluster/jobs/realm-sync"
            id="id"
            columns={[
                'id',
                'realm',
                { title: t('schedule'), cell: (row) => toText(row.schedule) },
                { title: t('lastRun'), cell: (row) => time(row['last-run']), minor: true },
                {
                    title: t('nextRun'),
                    cell: (row) => (isOn(row.enabled) ? time(row['next-run']) : t('paused')),
                },
            ]}
            first={['id', 'realm', 'schedule', ...OPTIONS, 'enabled']}
            addRefusal={names.length === 0 ? t('noDirectory') : undefined}
            empty={t('noJobs')}
            add={{
                ...form,
                initial: {
                    realm: names[0] ?? '',
                    schedule: 'hourly',
                    scope: 'both',
                    'remove-vanished': 'none',
                },
            }}
            edit={() => form}
        />
    );
}
