// The guests that plans have brought here, with the state of their old guests.
import { call, request } from '../../app/api';
import type { Result } from '../../app/methods';
import { lacks } from '../../app/rights';
import { runChange, useFresh } from '../../forms/data';
import { t as common } from '../../texts/common';
import { t } from '../../texts/recovery';
import { Button } from '../../ui/button';
import { confirm } from '../../ui/dialog';
import { Card, Table, type Column } from '../../ui/parts';

type Claim = Result<'GET /cluster/sites/claims'>[number];

const EVERY_MS = 15_000;
const RISKY = ['unfenced', 'unlocked', 'twice'];

async function release({ vmid, site = '' }: Claim): Promise<void> {
    if (
        await confirm({
            title: `${t('release')} · ${vmid}`,
            text: t('releaseText', { site }),
            verb: t('release'),
        })
    )
        await runChange(
            `${t('release')} · ${vmid}`,
            request('DELETE /cluster/sites/claims/{vmid}', { vmid }),
        );
}

export function Claims() {
    const { data: rows = [] } = useFresh('claims', () => call('GET /cluster/sites/claims', {}), EVERY_MS);
    const columns: Column<Claim>[] = [
        {
            title: common('name'),
            cell: ({ vmid, name }) => <a href={`/guest/${vmid}`}>{`${name ?? ''} (${vmid})`}</a>,
        },
        { title: t('oldGuest'), cell: (row) => `${row.site} · ${row['old-vmid']}` },
        {
            title: common('status'),
            cell: ({ state = '' }) => (
                <span class={RISKY.includes(state) ? 'warn' : ''}>{t.known(`claim-${state}`)}</span>
            ),
        },
        {
            title: t('plan'),
            cell: (row) =>
                row.plan ?? (
                    <Button
                        refusal={lacks('DELETE /cluster/sites/claims/{vmid}')}
                        onClick={() => release(row)}
                    >
                        {t('release')}
                    </Button>
                ),
        },
    ];
    if (!rows.length) return null;
    return (
        <div class="page">
            <Card title={t('claims')}>
                <Table label={t('claims')} columns={columns} rows={rows} empty="" />
            </Card>
        </div>
    );
}
