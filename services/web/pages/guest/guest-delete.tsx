// Deletes guests, after a confirmation that names what is lost and what is kept.
import type { ComponentChildren } from 'preact';
import { call } from '../../app/api';
import { nameGuests, requestGuest, runForGuests } from '../../app/guest-calls';
import { readLastBackups, WEEK_SECONDS } from '../../app/last-backups';
import { hasMethod } from '../../app/methods';
import { go, path } from '../../app/router';
import { isLocal } from '../../app/site';
import { waitForTask } from '../../app/tasks';
import { ownDisks, sizeBytes } from '../../core/guest/guest-config';
import type { Guest } from '../../core/resource';
import { isOn, toValues } from '../../core/schema';
import type { Row } from '../../forms/data';
import { ask } from '../../ui/dialog';
import { GuestNames } from '../../ui/guest-names';
import { notifyError } from '../../ui/notices';
import { t as bin } from '../../texts/bin';
import { t as common } from '../../texts/common';
import { formatAge, formatBytes, formatTime } from '../../words/format';
import { t } from '../../texts/guest';
import { t as dialogs } from '../../texts/guest-dialogs';

interface Consequences {
    lost: string[];
    kept: string[];
    /** The guest has a recent backup, so the user need not type its name. */
    backedUp: boolean;
    list?: ComponentChildren;
}

async function countSnapshots(guest: Guest): Promise<number> {
    if (!hasMethod(`GET /nodes/{node}/${guest.type}/{vmid}/snapshot`)) return 0;
    const rows = await requestGuest<Row[]>(guest, 'GET', '/snapshot');
    return rows.filter((row) => row.name !== 'current').length;
}

async function consequencesOfOne(guest: Guest): Promise<Consequences> {
    const [config, snapshots, { times }] = await Promise.all([
        requestGuest<Row>(guest, 'GET', '/config'),
        countSnapshots(guest),
        readLastBackups(),
    ]);
    const backup = times.get(guest.vmid) ?? 0;
    const disks = ownDisks(toValues(config)).map(({ name, volume, size }) => {
        const bytes = sizeBytes(size);
        return t('lostDisk', { name, detail: bytes ? `${formatBytes(bytes)}, ${volume}` : volume });
    });
    return {
        lost: [...disks, ...(snapshots ? [t('lostSnapshots', { count: snapshots })] : []), t('lostConfig')],
        kept: backup ? [t('keptBackup', { time: formatTime(backup) })] : [],
        backedUp: Date.now() / 1000 - backup < WEEK_SECONDS,
    };
}

/** The guests without a backup come first. */
async function consequencesOfMany(guests: Guest[]): Promise<Consequences> {
    const { times, complete } = await readLastBackups();
    const saved = guests.filter(({ vmid }) => times.has(vmid));
    const unsaved = guests.filter(({ vmid }) => !times.has(vmid));
    const note = ({ vmid }: Guest) =>
        times.has(vmid) ? (
            <span class="muted">{dialogs('backupOf', { age: formatAge(times.get(vmid)!) })}</span>
        ) : (
            <span class="bad">{dialogs(complete ? 'noBackup' : 'noBackupFound')}</span>
        );
    const counts = { count: unsaved.length, total: guests.length };
    return {
        lost: [
            dialogs('lostAll'),
            ...(unsaved.length ? [dialogs(complete ? 'unsaved' : 'maybeUnsaved', counts)] : []),
        ],
        kept: saved.length ? [dialogs('keptBackups', { ...counts, count: saved.length })] : [],
        backedUp: false,
        list: <GuestNames guests={[...unsaved, ...saved]} note={note} />,
    };
}

/** A protected guest keeps running: the API then refuses its deletion. */
async function stopAndDelete(guest: Guest, options: FormData): Promise<unknown> {
    if (guest.status !== 'stopped' && !isOn((await requestGuest<Row>(guest, 'GET', '/config')).protection)) {
        await waitForTask(await requestGuest(guest, 'POST', '/status/stop', { 'overrule-shutdown': true }));
    }
    return requestGuest(guest, 'DELETE', '', Object.fromEntries(options));
}

async function askAndDelete(guests: Guest[]): Promise<void> {
    const one = guests.length === 1;
    const { lost, kept, backedUp, list } = await (one
        ? consequencesOfOne(guests[0])
        : consequencesOfMany(guests));
    const isHere = isLocal && guests.every(({ site }) => !site); // another site has its own option
    const days = isHere && (await call('GET /cluster/options', {})).bin;
    const running = guests.some((guest) => guest.status !== 'stopped');
    const options = await ask({
        title: t('deleteQuestion', { name: nameGuests(guests) }),
        verb: common('delete'),
        text: running ? t('stoppedFirst') : undefined,
        lost: days ? [] : lost,
        kept: days ? [bin('kept', { count: days }), ...kept] : kept,
        typeName: backedUp && !running ? undefined : one ? guests[0].name : String(guests.length),
        fields: (
            <>
                {list}{' '}
                <div>
                    <label class="check">
                        <input type="checkbox" name="purge" value="1" defaultChecked />
                        {one ? t('purge') : dialogs('purge')}
                    </label>
                    <label class="check">
                        <input type="checkbox" name="destroy-unreferenced-disks" value="1" />
                        {one ? t('destroyUnlisted') : dialogs('destroyUnlisted')}
                    </label>
                </div>
            </>
        ),
    });
    if (!options) return;
    const deleted = await runForGuests(common('delete'), guests, (guest) => stopAndDelete(guest, options));
    const shown = /^\/guest\/(\d+)/.exec(path.peek())?.[1];
    if (deleted.some((guest) => String(guest.vmid) === shown)) go('/guests', { replace: true });
}

export default function deleteGuests(guests: Guest[]): Promise<void> {
    return askAndDelete(guests).catch((error) => notifyError(error, common('delete')));
}
