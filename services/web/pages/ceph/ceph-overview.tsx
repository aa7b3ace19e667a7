// The health, capacity and traffic of Ceph, with its hosts and OSDs.
import { useApi } from '../../app/use-api';
import type { Row } from '../../forms/data';
import { Note } from '../../ui/note';
import { Card, Facts, Loaded, Meter } from '../../ui/parts';
import { Gauge } from '../../ui/usage';
import { t } from '../../texts/ceph';
import { formatBytes, formatPercent } from '../../words/format';
import { translateFinding } from './ceph-finding';
import { Hosts } from './ceph-osds';
import { LIVE_MS, type Overview } from './ceph-shared';

const TONES: Record<string, string> = { HEALTH_OK: 'ok', HEALTH_WARN: 'warn' };

/** The tab that has the cure, by the beginning of a code. */
const CURES: [RegExp, 'mon' | 'mgr' | 'mds' | 'settings' | 'setup' | 'pools' | 'osds'][] = [
    [/^(MON_DOWN|ATOLL_(\w+_MONITORS|UNREACHABLE))/, 'mon'],
    [/^MGR_DOWN/, 'mgr'],
    [/^(MDS|FS)_/, 'mds'],
    [/^OSDMAP_FLAGS/, 'settings'],
    [/FULL|TOO_FEW_OSDS|NO_ROOM/, 'setup'],
    [/^POOL_/, 'pools'],
    [/^(OSD|PG)_/, 'osds'],
];

function Finding({
    code = '',
    severity,
    summary,
    meaning,
    remedy,
    details = [],
}: NonNullable<Overview['findings']>[number]) {
    const tab = CURES.find(([pattern]) => pattern.test(code))?.[1];
    const text = (
        <>
            <b>{summary}</b>
            <br />
            {meaning} {remedy}
            {details.length > 0 && (
                <details>
                    <summary>{t('details')}</summary>
                    {details.map((line) => (
                        <div key={line}>{line}</div>
                    ))}
                </details>
            )}
        </>
    );
    return (
        <Note
            tone={severity === 'error' ? 'bad' : 'warn'}
            text={text}
            cure={tab && { label: t(tab), href: `/ceph/${tab}` }}
        />
    );
}

function Health({ view }: { view: Overview }) {
    const {
        health = '',
        findings = [],
        quorum = 0,
        monitors = 0,
        osds = 0,
        osds_up: up = 0,
        osds_in: used = 0,
    } = view;
    return (
        <Card title={t('health')}>
            <div class="stack">
                <span class={`figure ${TONES[health] ?? 'bad'}`}>{t.known(health)}</span>
                {findings.map((finding) => (
                    <Finding key={finding.code} {...translateFinding(finding)} />
                ))}
                {monitors > 0 && (
                    <Facts
                        facts={[
                            [t('mon'), t('quorum', { count: quorum, total: monitors })],
                            [t('mgr'), view.manager ?? <span class="warn">{t('noManager')}</span>],
                            [t('osds'), t('osdCount', { up, in: used, total: osds })],
                        ]}
                    />
                )}
            </div>
        </Card>
    );
}

function Rate({ title, bytes = 0, count }: { title: string; bytes?: number; count?: number }) {
    return (
        <div class="gauge">
            <span class="muted">{title}</span>
            <span class="figure">{t('rate', { size: formatBytes(bytes) })}</span>
            {count !== undefined && <span class="muted">{t('operations', { count })}</span>}
        </div>
    );
}

function Figures({ view }: { view: Overview }) {
    const { fullest, fullest_share: share = 0, in_place: inPlace = 1, pgs = 0, pgs_clean: clean = 0 } = view;
    return (
        <div class="cards">
            <Card title={t('capacity')}>
                <div class="gauges">
                    <Gauge title={t('allCopies')} used={view.used ?? 0} total={view.total ?? 0} />
                    {fullest && (
                        <div class="gauge">
                            <span class="muted">{t('fullest', { name: fullest })}</span>
                            <span class="figure">{formatPercent(share)}</span>
                            <Meter share={share} />
                        </div>
                    )}
                </div>
            </Card>
            <Card title={t('traffic')}>
                <div class="stack">
                    <div class="gauges">
                        <Rate title={t('reads')} bytes={view.read_rate} count={view.reads} />
                        <Rate title={t('writes')} bytes={view.write_rate} count={view.writes} />
                        {clean < pgs && <Rate title={t('recovery')} bytes={view.recovery_rate} />}
                    </div>
                    {clean < pgs && (
                        <div class="ceph-recovery">
                            <progress aria-label={t('recovery')} value={inPlace} />
                            {t('inPlace', { share: formatPercent(inPlace, 1), clean, total: pgs })}
                        </div>
                    )}
                </div>
            </Card>
        </div>
    );
}

function Tree() {
    return (
        <Card title={t('hosts')} action={<a href="/ceph/osds">{t('details')}</a>}>
            <Loaded from={useApi<Row[]>('GET /cluster/ceph/osds', {}, 2 * LIVE_MS)}>
                {(rows) => (rows.length > 0 ? <Hosts rows={rows} /> : <p class="muted">{t('noOsds')}</p>)}
            </Loaded>
        </Card>
    );
}

export function CephOverview() {
    return (
        <div class="page">
            <Loaded from={useApi<Overview>('GET /cluster/ceph/overview', {}, LIVE_MS)}>
                {(view) => (
                    <>
                        <Health view={view} />
                        {view.monitors !== undefined && <Figures view={view} />}
                        {view.monitors !== undefined && <Tree />}
                    </>
                )}
            </Loaded>
        </div>
    );
}
