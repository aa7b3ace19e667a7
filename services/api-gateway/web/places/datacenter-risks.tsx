// "Needs attention": the risks of the cluster, each with its cure.
import { useState } from 'preact/hooks';
import { call } from '../app/api';
import { say, sayCoded } from '../app/messages';
import { may } from '../app/rights';
import type { Resource } from '../core/resource';
import { findRisks, isWarnedOf, placeOfWarning, type ClusterFacts } from '../core/risks';
import { useFresh } from '../forms/data';
import type { Api } from '../gen/api';
import { Button } from '../ui/button';
import { Icon } from '../ui/icon';
import { Note } from '../ui/note';
import { Card, Skeleton } from '../ui/parts';
import { t as links } from '../texts/pve-links';
import { t } from '../texts/risks';
import { translateFinding } from './ceph-finding';
import { importCure } from './pve-links';

const SHOWN_RISKS = 5;

/** One service that does not answer must not hide what the others know. */
async function readFacts() {
    let incomplete = false;
    const read = async <T,>(list: () => Promise<T[]>): Promise<T[]> => {
        if (!may('/', 'Sys.Audit')) return [];
        const rows = await list().catch(() => undefined);
        incomplete ||= rows === undefined;
        return rows ?? [];
    };
    const [status, ha, runs, uncovered, ceph, warnings, imports, jobs] = await Promise.all([
        read(() => call('GET /cluster/status', {})),
        read(() => call('GET /cluster/ha/status/current', { verbose: 1 })),
        read(() => call('GET /cluster/backup-info/runs', {})),
        read(() => call('GET /cluster/backup-info/not-backed-up', {})),
        read(async () => (await call('GET /cluster/ceph/overview', {})).findings ?? []),
        read(() => call('GET /cluster/warnings', {})),
        read(async () => [await call('GET /cluster/import/pve', {})]),
        read(() => call('GET /cluster/backup', {})),
    ]);
    return { status, ha, runs, uncovered, ceph, warnings, imports, jobs, incomplete };
}

function translateFacts(facts: ClusterFacts): ClusterFacts {
    const ha = facts.ha.map((row) => ({ ...row, 'no-failover': say(row['no-failover'] ?? '') }));
    return { ...facts, ha, ceph: facts.ceph?.map(translateFinding) };
}

function describeWarning(warning: Api['GET /cluster/warnings']['out'][number]): string {
    const find = (code = '') => sayCoded('warnings', { code, values: warning.values }, warning.node);
    return `${find(warning.code) ?? warning.text} ${find(warning['remedy-code']) ?? warning.remedy}`;
}

export function Risks({ resources }: { resources: Resource[] }) {
    const [showsAll, setShowsAll] = useState(false);
    const { data: facts, reload } = useFresh('risks', readFacts);
    const known: ClusterFacts = facts
        ? translateFacts(facts)
        : { status: [], ha: [], runs: [], uncovered: [] };
    const warnings = facts?.warnings ?? [];
    const notes = [
        ...(facts?.imports[0]?.waiting
            ? [{ text: links('cluster'), urgent: false, cure: importCure() }]
            : []),
        ...warnings.map((warning) => ({
            text: describeWarning(warning),
            urgent: warning.severity === 'error',
            cure: { label: t('open'), href: placeOfWarning(warning) },
        })),
        ...findRisks(resources, known)
            .filter((risk) => !isWarnedOf(risk, warnings))
            .map(({ kind, values, cure, urgent }) => ({
                text: t(kind, values),
                urgent,
                cure: { label: t(`${kind}Cure`), href: cure },
            })),
    ];
    const risks = [...notes.filter(({ urgent }) => urgent), ...notes.filter(({ urgent }) => !urgent)];
    const shown = showsAll ? risks : risks.slice(0, SHOWN_RISKS);
    const more = shown.length < risks.length && (
        <Button onClick={() => setShowsAll(true)}>{t('showAll', { count: risks.length })}</Button>
    );
    return (
        <Card title={t('attention')} action={more}>
            <div class="risks">
                {shown.map(({ text, cure, urgent }) => (
                    <Note text={text} tone={urgent ? 'bad' : 'warn'} cure={cure} />
                ))}
                {facts?.incomplete && (
                    <Note text={t('incomplete')} cure={{ label: t('again'), run: reload }} />
                )}
                {!facts && risks.length === 0 && <Skeleton />}
                {facts && !facts.incomplete && risks.length === 0 && (
                    <p class="name">
                        <Icon name="check" tone="ok" />
                        {t('allWell')}
                    </p>
                )}
            </div>
        </Card>
    );
}
