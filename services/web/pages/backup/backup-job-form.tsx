// The form of a backup job or a test restore.
import { may } from '../../app/rights';
import { isOn, type Values } from '../../core/schema';
import { storageNames } from '../../forms/choices';
import type { Row } from '../../forms/data';
import { Input } from '../../forms/input';
import { PROPOSED_RETENTION } from '../../forms/retention';
import type { FormNote, FormSpec } from '../../forms/use-form';
import { t } from '../../texts/backup-jobs';
import { SchedulePreview } from './schedule-preview';

const NAME_STEM_MAX = 44;
/** The parameters that belong to each way to select guests. */
const SELECTIONS = { all: ['exclude'], pool: ['pool'], vmid: ['vmid'] };

/** A list is undefined while it is unknown. */
interface Existing {
    /** The names of all jobs and test restores. */
    names: string[];
    jobs?: Row[];
    storages?: Row[];
}

export function selectionOfJob(job: Record<string, unknown>): keyof typeof SELECTIONS {
    return job.pool ? 'pool' : isOn(job.all) || job.exclude ? 'all' : 'vmid';
}

export function noBackupStorage(storages: string[]): FormNote | false {
    if (storages.length === 0 && !may('POST /storage')) return { text: t('noOwnStorage'), blocks: true };
    const cure = { label: t('addStorage'), href: '/storage?add=1&for=backup' };
    return storages.length === 0 && { text: t('noStorage'), cure, blocks: true };
}

/** Without a name, the API makes one of random digits. */
function proposeName({ selection, pool, storage }: Values, kind: 'jobs' | 'tests', taken: string[]): string {
    const guests = { all: 'all', pool: `pool-${pool ?? ''}` }[selection] ?? 'guests';
    const stem = (kind === 'jobs' ? `${guests}-to-${storage}` : `test-${guests}`)
        .replace(/[^\w]+/g, '-')
        .slice(0, NAME_STEM_MAX);
    let name = stem;
    for (let number = 2; taken.includes(name); number++) name = `${stem}-${number}`;
    return name;
}

/**
 * A retention prunes all backups of a guest on the storage. So there is a proposal only where it cannot cut short that of
 * the storage or of another job.
 */
function proposeRetention(name: string, { jobs, storages }: Existing): string {
    const storage = storages?.find((row) => row.storage === name);
    const isFree =
        storage &&
        !storage['prune-backups'] &&
        !storage.maxfiles &&
        jobs?.every((job) => job.storage !== name);
    return isFree ? PROPOSED_RETENTION : '';
}

/** `vmid` lists the guests to tick; without any, the job takes all guests. */
export function proposedJob(
    kind: 'jobs' | 'tests',
    vmid: string,
    existing: Existing,
): (edits: Values) => Values {
    const [storage = ''] = storageNames(undefined, 'backup');
    const usual = { schedule: '02:00', storage, compress: 'zstd', selection: vmid ? 'vmid' : 'all', vmid };
    return (edits) => ({
        ...usual,
        ...(kind === 'jobs' && { 'prune-backups': proposeRetention(edits.storage ?? storage, existing) }),
        id: proposeName({ ...usual, ...edits }, kind, existing.names),
    });
}

export function jobForm(kind: 'jobs' | 'tests'): Partial<FormSpec> {
    const storages = storageNames(undefined, 'backup');
    const ways = { all: t('allGuests'), vmid: t('chosenGuests'), pool: t('guestsOfPool') };
    const rest = kind === 'jobs' ? ['mode', 'prune-backups'] : ['target-storage'];
    return {
        extra: { selection: { type: 'string', required: true } },
        first: ['selection', 'pool', 'vmid', 'storage', 'schedule', ...rest, 'id', 'enabled'],
        hide: ['all', 'starttime', 'dow'],
        absent: ({ selection }) =>
            Object.entries(SELECTIONS).flatMap(([way, names]) => (way === selection ? [] : names)),
        needed: ({ selection }) => (selection === 'all' ? [] : [selection]),
        choices: {
            storage: storages,
            selection: Object.entries(ways).map(([value, label]) => ({ value, label })),
        },
        labels: { stop: t('stopOthers'), id: t('jobName'), selection: t('guests'), vmid: t('chosenGuests') },
        help: {
            id: '',
            schedule: t('scheduleHelp'),
            storage: '',
            mode: '',
            enabled: '',
            'prune-backups': t('retentionHelp'),
        },
        effective: { id: t('automatic'), 'prune-backups': t('retentionOfStorage') },
        toRequest: (values): Values => ({ ...values, all: values.selection === 'all' ? '1' : '' }),
        notes: () => [noBackupStorage(storages)],
        controls: {
            schedule: (input) => (
                <div class="input input-wide">
                    <Input {...input} />
                    <SchedulePreview schedule={input.value} />
                </div>
            ),
        },
    };
}
