// The bin: deleted guests, disks, backups and files, each with a button that brings it back.
import { call } from '../../app/api';
import { forgetDeletedGuests, readDeletedGuests } from '../../app/deleted-guests';
import { lacks, may } from '../../app/rights';
import { requestWithWarnings, waitForTask } from '../../app/tasks';
import { runEach } from '../../core/bulk';
import { USUAL_BIN_DAYS } from '../../core/handler-rules';
import type { Params } from '../../core/request';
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

const RESTORE = 'POST /cluster/bin/{entry}/restore';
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

function nameOf({ type, vmid, name = '', snapshot, replaced, volume = [] }: Entry): string {
    const more = volume.length > 1 ? ` ${t('andMore', { count: volume.length - 1 })}` : '';
    if (type === 'volume') return t('volumeOf', { volume: volume.join(', '), vmid: String(vmid) });
    if (type === 'backup' || type === 'file') return t(type, { name }) + more;
    if (type === 'store') return t('store', { name, snapshot: volume[0] ?? '' }) + more;
    const guest = name ? `${name} (${vmid})` : String(vmid);
    if (snapshot === 'current') return t('beforeReturn', { guest });
    if (snapshot) return t('beforeRollback', { guest, snapshot });
    return replaced ? t('beforeRestore', { guest }) : guest;
}

function restore(row: Entry, params?: Params) {
    const label = t('restoring', { name: nameOf(row) });
    return runChange(label, requestWithWarnings(RESTORE, { ...params, entry: String(row.entry) }));
}

async function putBack(row: Entry) {
    const title = t('putBackQuestion', { name: nameOf(row) });
    const text = t(row.type === 'file' ? 'replacesFile' : 'replacesGuest');
    if (await confirm({ title, text, verb: t('putBack') })) await restore(row, { replace: 1 });
}

/** The entry of a file does not say whether another file has its name now. */
async function restoreFile(row: Entry) {
    const { node = '', name: volid = '' } = row;
    const [method, params] = [
        'GET /nodes/{node}/storage/{storage}/content',
        { node, storage: volid.split(':')[0] },
    ] as const;
    const files = may(method, params) ? await call(method, params).catch(() => []) : [];
    await (files.some((file) => file.volid === volid) ? putBack(row) : restore(row));
}

function WaysBack({ row }: { row: Entry }) {
    if (!row.replaced)
        return (
            <Button
                refusal={lacks(RESTORE, { ...row })}
                onClick={() => (row.type === 'file' ? restoreFile(row) : restore(row))}
            >
                {t('restore')}
            </Button>
        );
    return (
        <>
            <Button refusal={lacks(RESTORE, { ...row, replace: 1 })} onClick={() => putBack(row)}>
                {t('putBack')}
            </Button>{' '}
            <Button refusal={lacks(RESTORE, { ...row })} onClick={() => restore(row)}>
                {t('asSecond')}
            </Button>
        </>
    );
}

const removalRefusal = (row: Entry) => lacks('DELETE /cluster/bin', { ...row });

async function remove(row: Entry) {
    const title = t('removeQuestion', { name: nameOf(row) });
    const preview = previewedRequest(
        'DELETE /cluster/bin',
        { entry: row.entry },
        String(row.vmid || row.entry),
    );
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
                    <WaysBack row={row} />{' '}
                    <Button
                        kind="bare"
                        icon="trash"
                        label={t('removeNamed', { name: nameOf(row) })}
                        refusal={removalRefusal(row)}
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
    const days = options.bin ?? USUAL_BIN_DAYS;
    if (days > 0) return <p class="muted">{t('about', { count: days })}</p>;
    const run = () => runChange(t('turnOn'), call('PUT /cluster/options', { bin: USUAL_BIN_DAYS }));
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
                                    refusal={rows.every(removalRefusal) ? removalRefusal(rows[0]) : undefined}
                                    onClick={() => empty(rows.filter((row) => !removalRefusal(row)))}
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
