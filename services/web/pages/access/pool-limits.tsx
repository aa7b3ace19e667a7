// The limits of a pool, and how much of each its guests use.
import type { ComponentChildren } from 'preact';
import { request } from '../../app/api';
import { lacks } from '../../app/rights';
import { query } from '../../app/router';
import { SOME } from '../../core/rights';
import { toValues } from '../../core/schema';
import { useFresh, type Row } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel, openPanel, Split } from '../../forms/panel';
import { Button } from '../../ui/button';
import { Card, Facts, Loaded, Meter } from '../../ui/parts';
import { formatBytes, formatNumber } from '../../words/format';
import { limitInputs, t } from '../../texts/pool-limits';

type Fact = [string, ComponentChildren];

const FORMATS = {
    guests: formatNumber,
    cores: formatNumber,
    memory: (mebibytes: number) => formatBytes(mebibytes * 2 ** 20),
    disk: (gibibytes: number) => formatBytes(gibibytes * 2 ** 30),
};
const LIMITS = Object.keys(FORMATS).map((name) => `max-${name}`);

function Use({ pool, name, format }: { pool: Row; name: string; format: (amount: number) => string }) {
    const [used, limit] = [Number(pool[`used-${name}`]), Number(pool[`max-${name}`])];
    if (!limit) return <span class="muted">{t('none')}</span>;
    return (
        <Meter share={Math.min(used / limit, 1)}>
            {t('usedOf', { used: format(used), limit: format(limit) })}
        </Meter>
    );
}

export function PoolLimits({ poolid }: { poolid: string }) {
    const read = async () => (await request<Row[]>('GET /pools', { poolid }))[0];
    const pool = useFresh(poolid, read);
    const refusal = lacks('PUT /pools', { poolid, [LIMITS[0]]: SOME });
    const panel = query.value.get('action') === 'limits' && pool.data && (
        <FormPanel
            title={t('change')}
            method="PUT /pools"
            fixed={{ poolid }}
            only={[...LIMITS, 'ports']}
            current={toValues(pool.data)}
            effective={Object.fromEntries(LIMITS.map((name) => [name, t('none')]))}
            {...limitInputs()}
            onClose={closePanel}
        />
    );
    const change = (
        <Button icon="edit" refusal={refusal} onClick={() => openPanel({ action: 'limits' })}>
            {t('change')}
        </Button>
    );
    return (
        <Split panel={panel}>
            <div class="page">
                <Card title={t('limits')} action={change}>
                    <Loaded from={pool}>
                        {(data) => (
                            <Facts
                                facts={[
                                    ...Object.entries(FORMATS).map(([name, format]): Fact => [
                                        t.known(name),
                                        <Use pool={data} name={name} format={format} />,
                                    ]),
                                    [t('ports'), toValues(data).ports],
                                ]}
                            />
                        )}
                    </Loaded>
                    <p class="muted">{t('whatCounts')}</p>
                </Card>
            </div>
        </Split>
    );
}
