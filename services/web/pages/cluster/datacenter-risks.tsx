// "Needs attention": the risks of the cluster, each with its cure.
import { useState } from 'preact/hooks';
import { call } from '../../app/api';
import { say, sayCoded } from '../../app/messages';
import { may } from '../../app/rights';
import { currentSite, isLocal } from '../../app/site';
import { findSite, hasSites, isAtollAt, othersOf, siteReader, sites } from '../../app/sites';
import type { Resource } from '../../core/resource';
import { findRisks, isWarnedOf, placeOfWarning, type ClusterFacts, type Risk } from '../../core/risks';
import { atSite, splitAddress } from '../../core/site';
import { useFresh } from '../../forms/data';
import type { Api } from '../../gen/api';
import { t as common } from '../../texts/common';
import { Button } from '../../ui/button';
import { Icon } from '../../ui/icon';
import { Note } from '../../ui/note';
import { Card, Skeleton } from '../../ui/parts';
import { t as links } from '../../texts/pve-links';
import { t } from '../../texts/risks';
import { translateFinding } from '../ceph/ceph-finding';
import { importCure } from '../import/pve-links';

type Warning = Api['GET /cluster/warnings']['out'][number];

const SHOWN_RISKS = 5;
const SITE_TIMEOUT_MS = 10_000;
const NO_FACTS: ClusterFacts = { status: [], ha: [], runs: [], uncovered: [] };

/** One service that does not answer must not hide what the others know. */
async function readFacts() {
    let incomplete = false;
    const read = async <T,>(list: () => Promise<T[]>): Promise<T[]> => {
        if (!may('GET /cluster/status')) return [];
        // Proxmox VE lacks some of these methods.
        const rows = await list().catch((error) => (!isLocal && error.status === 501 ? [] : undefined));
        incomplete ||= rows === undefined;
        return rows ?? [];
    };
    const [status, ha, runs, uncovered, ceph, warnings, imports, jobs, far, fleets] = await Promise.all([
        read(() => call('GET /cluster/status', {})),
        read(() => call('GET /cluster/ha/status/current', { verbose: 1 })),
        read(() => call('GET /cluster/backup-info/runs', {})),
        read(() => call('GET /cluster/backup-info/not-backed-up', {})),
        read(async () => (await call('GET /cluster/ceph/overview', {})).findings ?? []),
        read(() => call('GET /cluster/warnings', {})),
        read(async () => [await call('GET /cluster/import/pve', {})]),
        read(() => call('GET /cluster/backup', {})),
        read(async () => (isLocal && hasSites.peek() ? call('GET /cluster/sites/warnings', {}) : [])),
        call('GET /cluster/fleets', {}).catch(() => []),
    ]);
    return { status, ha, runs, uncovered, ceph, warnings, imports, jobs, far, fleets, incomplete };
}

/** The sites that can tell the user about their backup jobs and their Ceph. */
function sitesWithFacts(): string[] {
    return (isLocal ? sites.value : [])
        .filter(({ site, status, admin }) => admin && status === 'online' && isAtollAt(site))
        .map(({ site }) => site);
}

async function readFactsAt(site: string) {
    const options = { site, signal: AbortSignal.timeout(SITE_TIMEOUT_MS) };
    let incomplete = false;
    const miss = () => void (incomplete = true);
    const [runs = [], jobs, ceph] = await Promise.all([
        call('GET /cluster/backup-info/runs', {}, options).catch(miss),
        call('GET /cluster/backup', {}, options).catch(miss),
        call('GET /cluster/ceph/overview', {}, options).catch(miss),
    ]);
    return { ...NO_FACTS, runs, jobs, ceph: ceph?.findings, site, incomplete };
}

function translateFacts(facts: ClusterFacts): ClusterFacts {
    const ha = facts.ha.map((row) => ({ ...row, 'no-failover': say(row['no-failover'] ?? '') }));
    return { ...facts, ha, ceph: facts.ceph?.map(translateFinding) };
}

function describeWarning(warning: Warning): string {
    const find = (code = '') => sayCoded('warnings', { code, values: warning.values }, warning.node);
    return `${find(warning.code) ?? warning.text} ${find(warning['remedy-code']) ?? warning.remedy}`;
}

/** The page shows only the local cluster's own sites and plans, so it has no place for those of a site. */
function noteOfWarning(warning: Warning, site = currentSite) {
    const [owner, place] = splitAddress(placeOfWarning(warning), site);
    const href = site === currentSite ? place : atSite(site, place);
    return {
        text: describeWarning(warning),
        urgent: warning.severity === 'error',
        cure: owner === site ? { label: t('open'), href } : undefined,
    };
}

function noteOfRisk({ kind, values, cure, urgent }: Risk, site?: string) {
    const href = site ? atSite(...splitAddress(cure, site)) : cure;
    return { text: t(kind, values), urgent, cure: { label: t(`${kind}Cure`), href } };
}

/** A site that is away is named at once and with its time. That replaces the warning of the nodes. */
function notesOfSites(far: (Warning & { site?: string })[], facts: (ClusterFacts & { site: string })[]) {
    const resources = othersOf('node', 'storage', 'qemu', 'lxc');
    return sites.value.flatMap(({ site }) => {
        const warnings = far.filter((one) => one.site === site);
        const risks = findRisks(
            resources.filter((one) => one.site === site),
            translateFacts(facts.find((one) => one.site === site) ?? NO_FACTS),
        );
        const notes = [
            ...warnings.map((warning) => noteOfWarning(warning, site)),
            ...risks.filter((risk) => !isWarnedOf(risk, warnings)).map((risk) => noteOfRisk(risk, site)),
        ].map((note) => ({ ...note, text: `${common('siteNamed', { site })}: ${note.text}` }));
        const text = siteReader.value?.describeAbsence(site);
        if (!text) return notes;
        return [{ text, urgent: true, cure: { label: t('open'), href: '/sites' } }, ...notes];
    });
}

export function Risks({ resources }: { resources: Resource[] }) {
    const [showsAll, setShowsAll] = useState(false);
    const { data: facts, reload } = useFresh(`risks ${isLocal && hasSites.value}`, readFacts);
    const asked = sitesWithFacts();
    // A slow site must not delay the local risks.
    const ofSites = useFresh(asked.join(), () => Promise.all(asked.map(readFactsAt)));
    const isLoaded = facts && ofSites.data;
    const incomplete = facts?.incomplete || ofSites.data?.some((one) => one.incomplete);
    const readAgain = () => {
        reload();
        ofSites.reload();
    };
    const known: ClusterFacts = facts ? translateFacts(facts) : NO_FACTS;
    const warnings = (facts?.warnings ?? []).filter(
        ({ code, values = [] }) => !(isLocal && code === 'site-away' && findSite(values[0])),
    );
    const notes = [
        ...(facts?.imports[0]?.waiting
            ? [{ text: links('cluster'), urgent: false, cure: importCure() }]
            : []),
        ...warnings.map((warning) => noteOfWarning(warning)),
        ...findRisks(resources, known)
            .filter((risk) => !isWarnedOf(risk, warnings))
            .map((risk) => noteOfRisk(risk)),
        ...(isLocal ? notesOfSites(facts?.far ?? [], ofSites.data ?? []) : []),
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
                {incomplete && <Note text={t('incomplete')} cure={{ label: t('again'), run: readAgain }} />}
                {!isLoaded && risks.length === 0 && <Skeleton />}
                {isLoaded && !incomplete && risks.length === 0 && (
                    <p class="name">
                        <Icon name="check" tone="ok" />
                        {t('allWell')}
                    </p>
                )}
            </div>
        </Card>
    );
}
