// Lists damaged guests with their repair, and moves or forgets the guests of a removed node.
import { call, type Result } from '../../app/methods';
import { lacks } from '../../app/rights';
import { query } from '../../app/router';
import { runChange, useFreshApi } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel, openPanel, Split } from '../../forms/panel';
import { Button, CopyButton } from '../../ui/button';
import { confirm } from '../../ui/dialog';
import { Card, Facts, Loaded } from '../../ui/parts';
import { bound, previewedRequest } from '../../ui/preview';
import { t } from '../../texts/cluster';
import { otherNodes } from '../node/node-actions';

type Report = Result<'GET /cluster/check'>;
type Finding = NonNullable<Report['findings']>[number];

async function forget(vmid: number): Promise<void> {
    const title = `${t('forget')} · ${vmid}`;
    const [method, params] = ['DELETE /cluster/config/guests/{vmid}', { vmid, force: true }] as const;
    const preview = previewedRequest(method, params, String(vmid));
    if (await confirm({ title, verb: t('forget'), kept: [t('forgetKept')], ...preview }))
        await runChange(title, call(method, { ...params, ...bound(preview) }));
}

function FindingCard({ finding }: { finding: Finding }) {
    const vmid = Number(finding.vmid);
    const commands = finding.commands?.join('\n');

    return (
        <Card title={`${vmid} · ${finding.node} · ${finding.problem}`}>
            <div class="stack">
                <p>{finding.detail}</p>
                <p class="muted">{finding.remedy}</p>
                {commands && <pre>{commands}</pre>}
                <div class="row">
                    {commands && <CopyButton text={commands} />}
                    <Button
                        refusal={lacks('PUT /cluster/config/guests/{vmid}')}
                        onClick={() => openPanel({ action: 'assign', for: String(vmid) })}
                    >
                        {t('assign')}
                    </Button>
                    {finding.problem === 'removed-node' && (
                        <Button
                            refusal={lacks('DELETE /cluster/config/guests/{vmid}')}
                            onClick={() => forget(vmid)}
                        >
                            {t('forget')}
                        </Button>
                    )}
                </div>
            </div>
        </Card>
    );
}

function assignPanel() {
    const vmid = query.value.get('for');
    if (query.value.get('action') !== 'assign' || !vmid) return undefined;
    return (
        <FormPanel
            title={`${t('assign')} · ${vmid}`}
            method="PUT /cluster/config/guests/{vmid}"
            fixed={{ vmid }}
            choices={{ target: otherNodes('') }}
            onClose={closePanel}
        >
            <p class="muted">{t('assignText')}</p>
        </FormPanel>
    );
}

export function GuestCheck() {
    // The check reads every disk's header, so it does not repeat by itself.
    const report = useFreshApi<Report>('GET /cluster/check', {}, 0);
    const show = ({
        guests = 0,
        problems = 0,
        findings = [],
        unchecked = [],
        unlisted = [],
        dangling = [],
    }: Report) => (
        <>
            <div class="row">
                <p class="grow">{t('checked', { guests, problems })}</p>
                <Button icon="restart" onClick={report.reload}>
                    {t('checkAgain')}
                </Button>
            </div>
            {unchecked.length > 0 && (
                <Card title={t('unchecked')}>
                    <Facts facts={unchecked.map(({ node = '', reason }) => [node, reason])} />
                </Card>
            )}
            {findings.map((finding) => (
                <FindingCard finding={finding} />
            ))}
            {dangling.length > 0 && (
                <Card title={t('dangling')}>
                    <Facts
                        facts={dangling.map(({ user, key, kind = '', name = '' }) => [
                            `${user} · ${key}`,
                            t('danglingText', { kind, name }),
                        ])}
                    />
                </Card>
            )}
            {unlisted.length > 0 && (
                <Card title={t('unlisted')}>
                    <Facts facts={unlisted.map(({ node = '', volid }) => [node, volid])} />
                </Card>
            )}
        </>
    );
    return (
        <Split panel={assignPanel()}>
            <div class="page">
                <Loaded from={report}>{show}</Loaded>
            </div>
        </Split>
    );
}
