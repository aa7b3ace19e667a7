// The bin: deleted guests, each with one button that brings it back.
import { call } from '../../app/api';
import { forgetDeletedGuests, readDeletedGuests } from '../../app/deleted-guests';
import { lacks, may } from '../../app/rights';
import { requestWithWarnings, waitForTask } from '../../app/tasks';
import { runEach } from '../../core/bulk';
import type { Params } from '../../core/request';
import { SOME } from '../../core/rights';
import { runChange, useFresh } from '../../forms/data';
import type { Api } from '../../gen/api';
import { t } from '../../texts/bin';
import { t as common } from '../../texts/common';
import { Button } from '../../ui/button';
import { confirm } from '../../ui/dialog';
import { Note } from '../../ui/note';
import { Card, Empty, Loaded, Table, type Column } from '../../ui/parts';
import { bound, previewed, previewedRequest } from '../../ui/preview';
import { formatAge, formatBytes, formatTime } from '../../words/format';

type Entry = Api['GET /cluster/bin']['out'][number];

const USUAL_DAYS = 3;
const CALLS_AT_ONCE = 4;

/** The list of deleted guests knows their display names. */
async function readEntries(): Promise<Entry[]> {
    forgetDeletedGuests();
    const [rows, saved] = await Promise.all([call('GET /cluster/bin', {}), readDeletedGuests()]);
    return rows.map((row) => ({
        ...row,
        name: saved.find(({ bin }) => bin === row.entry)?.['display-name'] ?? row.name,
    }));
}

function nameOf({ type, vmid, name, snapshot, volume = [] }: Entry): string {
    if (type === 'volume') return t('volumeOf', { volume: volume.join(', '), vmid: String(vmid) });
    const guest = name ? `${name} (${vmid})` : String(vmid);
    return snapshot ? t('beforeRollback', { guest, snapshot }) : guest;
}

function restore(row: Entry) {
    const name = nameOf(row);
    return runChange(
        t('restoring', { name }),
        requestWithWarnings('POST /cluster/bin/{entry}/restore', { entry: String(row.entry) }),
    );
}

async function remove(row: Entry) {
    const title = t('removeQuestion', { name: nameOf(row) });
    const preview = previewedRequest('DELETE /cluster/bin', { entry: row.entry }, String(row.vmid));
    if (await confirm({ title, verb: t('remove'), ...preview }))
        await runChange(t('remove'), call('DELETE /cluster/bin', { entry: row.entry, ...bound(preview) }));
}

/** It deletes the entries that the question lists, and none that has come since. */
async function empty(rows: Entry[]) {
    const calls = rows.map(
        ({ entry }) =>
            (params: Params) =>
                call('DELETE /cluster/bin', { ...params, entry }),
    );
    const fields = (
        <ul class="guest-names" tabIndex={0} aria-label={t('title')}>
            {rows.map((row) => (
                <li>{nameOf(row)}</li>
            ))}
        </ul>
    );
    const preview = previewed({ calls, name: String(rows.length), fields });
    if (!(await confirm({ title: t('emptyQuestion'), verb: t('empty'), ...preview }))) return;
    const refused = preview.live?.peek().refused ?? [];
    const deleteAll = async () => {
        const failures = await runEach(
            [...calls.keys()].filter((at) => !refused.includes(at)),
            CALLS_AT_ONCE,
            async (at) => waitForTask(await calls[at](bound(preview, at))),
        );
        if (failures.length > 0) throw failures[0].error;
    };
    await runChange(t('empty'), deleteAll());
}

function columns(): Column<Entry>[] {
    return [
        { title: common('name'), cell: nameOf },
        { title: t('deleted'), cell: ({ time = 0 }) => formatAge(time) },
        { title: common('user'), cell: ({ user }) => user, minor: true },
        { title: common('node'), cell: ({ node }) => node, minor: true },
        { title: t('size'), cell: ({ size = 0 }) => formatBytes(size), minor: true },
        { title: t('expires'), cell: ({ expires = 0 }) => formatTime(expires), minor: true },
        {
            title: common('actions'),
            cell: (row) => (
                <>
                    <Button onClick={() => restore(row)}>{t('restore')}</Button>{' '}
                    <Button
                        kind="bare"
                        icon="trash"
                        label={t('removeNamed', { name: nameOf(row) })}
                        refusal={lacks('DELETE /cluster/bin', { entry: row.entry })}
                        onClick={() => remove(row)}
                    />
                </>
            ),
        },
    ];
}

function Days() {
    const { data: options } = useFresh('bin-days', () => call('GET /cluster/options', {}));
    if (!options) return null;
    const days = options.bin ?? USUAL_DAYS;
    if (days > 0) return <p class="muted">{t('about', { count: days })}</p>;
    const run = () => runChange(t('turnOn'), call('PUT /cluster/options', { bin: USUAL_DAYS }));
    return (
        <Note text={t('off')} cure={may('PUT /cluster/options') ? { label: t('turnOn'), run } : undefined} />
    );
}

export default function Bin() {
    return (
        <div class="page">
            <Days />
            <Loaded from={useFresh('bin', readEntries)}>
                {(rows) =>
                    rows.length === 0 ? (
                        <Empty title={t('none')} />
                    ) : (
                        <Card
                            title={t('title')}
                            action={
                                <Button
                                    refusal={lacks('DELETE /cluster/bin', { entry: SOME })}
                                    onClick={() => empty(rows)}
                                >
                                    {t('empty')}
                                </Button>
                            }
                        >
                            <Table label={t('title')} columns={columns()} rows={rows} />
                        </Card>
                    )
                }
            </Loaded>
        </div>
    );
}
