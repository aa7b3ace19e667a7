// The pending updates of all sites, and the upgrade of one site after the other.
import { useState } from 'preact/hooks';
import { call } from '../../app/api';
import type { Result } from '../../app/methods';
import { hasSites, sites } from '../../app/sites';
import { tasks } from '../../app/tasks';
import { atSite } from '../../core/site';
import { runChange, useFresh } from '../../forms/data';
import { t as common } from '../../texts/common';
import { t as places } from '../../texts/places';
import { t } from '../../texts/sites';
import { t as system } from '../../texts/system';
import { t as things } from '../../texts/things';
import { Button } from '../../ui/button';
import { ask } from '../../ui/dialog';
import { Card, Empty, Head, Loaded, Table, type Column } from '../../ui/parts';
import { TaskTable } from '../../ui/tasks';
import { formatTime } from '../../words/format';
import { RestartField } from '../node/node-upgrade';

type Update = Result<'GET /cluster/sites/updates'>[number];

const REFRESH_MS = 5000;

/** The sites are upgraded in the order in which the user ticks them. */
function SiteOrder({ names }: { names: string[] }) {
    const [chosen, setChosen] = useState(names);
    const toggle = (name: string) =>
        setChosen(chosen.includes(name) ? chosen.filter((other) => other !== name) : [...chosen, name]);
    return (
        <div role="group" aria-label={places('sites')}>
            {names.map((name) => (
                <label class="check" key={name}>
                    <input
                        type="checkbox"
                        checked={chosen.includes(name)}
                        required={!chosen.length}
                        onChange={() => toggle(name)}
                    />
                    {name}
                </label>
            ))}
            {chosen.length > 1 && <p class="muted">{t('order', { sites: chosen.join(' → ') })}</p>}
            <input type="hidden" name="sites" value={chosen.join(',')} />
        </div>
    );
}

async function upgrade(names: string[]): Promise<void> {
    const fields = (
        <>
            <SiteOrder names={names} />
            <RestartField />
        </>
    );
    const form = await ask({ title: t('upgrade'), text: t('upgradeText'), verb: system('upgrade'), fields });
    if (!form) return;
    const params = { sites: String(form.get('sites')), restart: form.get('restart') as 'always' };
    await runChange(t('upgrade'), call('POST /cluster/sites/upgrade', params));
}

function describeUpdates({ updates = 0, security, error, 'away-since': since }: Update) {
    const parts = [
        error ?? (updates ? t('updates', { count: updates }) : t('noUpdates')),
        security && t('security', { count: security }),
        since && t('stateOf', { time: formatTime(since) }),
    ];
    return (
        <span class={error || security || since ? 'warn' : undefined}>
            {parts.filter(Boolean).join(' · ')}
        </span>
    );
}

function Updates() {
    const updates = useFresh('updates', () => call('GET /cluster/sites/updates', {}), REFRESH_MS);
    const names = sites.value
        .filter(({ type, status, admin }) => type === 'atoll' && status === 'online' && admin)
        .map(({ site }) => site);
    const runs = tasks.value.filter(({ type }) => type === 'siteupgrade');
    const link = ({ site, node = '' }: Update) => (
        <a href={atSite(site, `/node/${encodeURIComponent(node)}/updates`)}>{node}</a>
    );
    const columns: Column<Update>[] = [
        { title: t('site'), cell: ({ site }) => site },
        { title: common('node'), cell: link },
        { title: places('updates'), cell: describeUpdates },
    ];
    const action = (
        <Button refusal={names.length ? undefined : t('noneToUpgrade')} onClick={() => upgrade(names)}>
            {t('upgrade')}
        </Button>
    );
    return (
        <div class="page">
            <Card title={t('pending')} action={action}>
                <Loaded from={updates}>
                    {(rows) => (
                        <Table label={t('pending')} columns={columns} rows={rows} empty={t('noCounts')} />
                    )}
                </Loaded>
            </Card>
            {runs.length > 0 && (
                <Card title={common('tasks')}>
                    <TaskTable tasks={runs} />
                </Card>
            )}
        </div>
    );
}

export default function SiteUpdates() {
    return (
        <>
            <Head title={places('siteUpdates')} />
            {hasSites.value ? (
                <Updates />
            ) : (
                <Empty title={things('siteNone')} text={t('empty')}>
                    <a class="btn" href="/sites?add=1">
                        {things('siteNew')}
                    </a>
                </Empty>
            )}
        </>
    );
}
