// The way back for a deleted guest: the request, the form that chooses its source, and the offer at its address.
import { signal } from '@preact/signals';
import { call } from '../../app/api';
import { forgetDeletedGuests, isSilent, nameOfSaved, placeOfSaved } from '../../app/deleted-guests';
import type { SavedGuest } from '../../app/deleted-guests';
import { findGuest } from '../../app/resources';
import { seesNodes } from '../../app/rights';
import { requestWithWarnings } from '../../app/tasks';
import { useLoad } from '../../app/use-api';
import type { Params } from '../../core/request';
import { storageChoices } from '../../forms/choices';
import { runChange } from '../../forms/data';
import { Form } from '../../forms/form';
import { closePanel } from '../../forms/panel';
import { t } from '../../texts/all-backups';
import { t as backups } from '../../texts/backups';
import { Button } from '../../ui/button';
import { Note } from '../../ui/note';
import { Card, Facts, Loaded } from '../../ui/parts';
import { formatTime } from '../../words/format';

const BRING_BACK = 'POST /cluster/backup-info/guests/{guest}/restore';
const BIN = 'bin';

/** The guests that are on their way back. */
const returning = signal<string[]>([]);

async function requestReturn(params: Params): Promise<unknown> {
    const data = await requestWithWarnings(BRING_BACK, params);
    forgetDeletedGuests();
    return data;
}

async function bringBack(row: SavedGuest): Promise<void> {
    const { guest = '', bin, volid } = row;
    returning.value = [...returning.peek(), guest];
    const label = t('bringNamed', { name: nameOfSaved(row) });
    await runChange(label, requestReturn({ guest, volid: bin ? undefined : volid }));
    returning.value = returning.peek().filter((other) => other !== guest);
}

/** A guest needs the form if its id is taken, or if all its backups are damaged. */
export function BringBackButton({ row, isMain }: { row: SavedGuest; isMain?: boolean }) {
    const busy = returning.value.includes(row.guest ?? '');
    const isDamaged = !row.bin && row.verification === 'failed';
    if ((row['id-taken'] || isDamaged) && !busy) {
        return (
            <a class="btn" href={placeOfSaved(row)}>
                {t('bringBackMore')}
            </a>
        );
    }
    return (
        <Button kind={isMain ? 'main' : undefined} busy={busy} onClick={() => bringBack(row)}>
            {isMain ? t('bringBackAs', { id: String(row.vmid) }) : t('bringBack')}
        </Button>
    );
}

export function SilentStorages({ rows }: { rows: SavedGuest[] }) {
    return (
        <>
            {rows.filter(isSilent).map(({ storage = '', node = '', reason = '' }) => (
                <Note
                    key={`${storage} ${node}`}
                    text={t('silent', { storage: seesNodes() ? `${storage} (${node})` : storage, reason })}
                />
            ))}
        </>
    );
}

function sourceOf({ time = 0, storage = '', verification }: SavedGuest): string {
    const source = t('fromBackup', { time: formatTime(time), storage });
    return verification === 'failed' ? `${source}, ${backups('damaged')}` : source;
}

function ReturnForm({ row, saved, freeId }: { row: SavedGuest; saved: SavedGuest[]; freeId: string }) {
    const sources = [
        ...(row.bin ? [{ value: BIN, label: t('fromBin') }] : []),
        ...saved.map((backup) => ({ value: backup.volid ?? '', label: sourceOf(backup) })),
    ];
    const good = saved.find(({ verification }) => verification !== 'failed');
    const content = row.type === 'lxc' ? 'rootdir' : 'images';
    const nodeOf = (volid: string) => saved.find((backup) => backup.volid === volid)?.node ?? '';
    return (
        <Form
            title={t('bringNamed', { name: nameOfSaved(row) })}
            verb={t('bringBack')}
            method={BRING_BACK}
            fixed={{ guest: row.guest ?? '' }}
            extra={{ source: { type: 'string' } }}
            only={['source', 'newid', 'storage', 'target']}
            first={['source', 'newid', 'storage']}
            initial={{ source: row.bin ? BIN : ((good ?? saved[0])?.volid ?? ''), newid: freeId }}
            needed={() => ['source', 'newid']}
            absent={({ source }) => [
                ...(source === BIN ? ['storage'] : []),
                ...(seesNodes() ? [] : ['target']),
            ]}
            choices={({ source, target }) => ({
                source: sources,
                storage: storageChoices(target || nodeOf(source), content),
            })}
            labels={{ source: t('source'), newid: t('id'), storage: backups('restoreTo') }}
            help={{ newid: '', storage: '', target: '' }}
            effective={{ storage: backups('originalStorages') }}
            toRequest={({ source, ...values }) => (source === BIN ? values : { ...values, volid: source })}
            notes={({ newid, source }, set) => [
                saved.some(({ volid, verification }) => volid === source && verification === 'failed') && {
                    text: backups(good ? 'isDamaged' : 'allDamaged'),
                    at: 'source',
                },
                !!row['id-taken'] && {
                    text: t('idTaken', { id: String(row.vmid) }),
                    tone: 'info',
                    leads: true,
                },
                findGuest(newid) && {
                    text: backups('idInUse', { id: newid }),
                    cure: { label: backups('useId', { id: freeId }), run: () => set('newid', freeId) },
                    blocks: true,
                },
            ]}
            send={requestReturn}
            onClose={closePanel}
        >
            <p class="muted">{t('returnsWith')}</p>
        </Form>
    );
}

/** saved: the guest's backups, newest first. */
export function BringBackForm(props: { row: SavedGuest; saved: SavedGuest[] }) {
    const { guest = '', vmid, 'id-taken': isTaken } = props.row;
    const free = useLoad(guest, async () => String(isTaken ? await call('GET /cluster/nextid', {}) : vmid));
    return <Loaded from={free}>{(freeId) => <ReturnForm {...props} freeId={freeId} />}</Loaded>;
}

export function DeletedCard({ row }: { row: SavedGuest }) {
    return (
        <Card title={nameOfSaved(row)}>
            <div class="stack">
                <Facts
                    facts={[
                        [t('deleted'), row.deleted ? formatTime(row.deleted) : undefined],
                        [t('pool'), row.pool],
                        [t('source'), row.bin ? t('fromBin') : sourceOf(row)],
                    ]}
                />
                <p class="muted">{t('returnsWith')}</p>
                <div class="row">
                    <BringBackButton row={row} isMain />
                    <a class="btn" href={placeOfSaved(row)}>
                        {t('otherChoices')}
                    </a>
                </div>
            </div>
        </Card>
    );
}
