// The five verbs of a recovery plan, with their questions.
import { request } from '../../app/api';
import { lacks } from '../../app/rights';
import { go } from '../../app/router';
import { findSite } from '../../app/sites';
import { obstacleOf, type Plan, type Verb } from '../../core/recovery';
import type { Params } from '../../core/request';
import { noteChange, runChange } from '../../forms/data';
import { t } from '../../texts/recovery';
import { ask, confirm } from '../../ui/dialog';
import type { IconName } from '../../ui/icon';
import { Note } from '../../ui/note';
import { formatDuration } from '../../words/format';

export const VERB_ICONS: Record<Verb, IconName> = {
    check: 'check',
    rehearse: 'play',
    move: 'move',
    recover: 'warning',
    return: 'undo',
};

export function planRefusal(): string | undefined {
    return lacks('/', 'Sys.Modify') ?? lacks('/sites', 'Permissions.Modify');
}

export function verbRefusal(plan: Plan, verb: Verb): string | undefined {
    const needsSite = verb === 'move' || verb === 'return';
    const obstacle =
        obstacleOf(plan, verb) ??
        (needsSite && findSite(plan.site)?.status === 'away' ? 'needsSite' : undefined);
    return planRefusal() ?? (obstacle && t(obstacle, { site: plan.site ?? '' }));
}

function RecoverFields({ site }: { site: string }) {
    return (
        <>
            <Note tone="bad" text={t('recoverRisk', { site })} />
            {findSite(site)?.status === 'online' && (
                <>
                    <Note text={t('siteAnswers', { site })} />
                    <label class="check">
                        <input type="checkbox" name="force" required />
                        {t('force')}
                    </label>
                </>
            )}
            <label class="check">
                <input type="checkbox" name="live" />
                {t('live')}
            </label>
            <label class="field">
                {t('before')}
                <input type="datetime-local" name="before" />
                <small>{t('beforeHelp')}</small>
            </label>
        </>
    );
}

async function askToRecover({ plan = '', site = '', 'data-age': age }: Plan): Promise<Params | undefined> {
    const loss = [
        t('recoverLoss'),
        ...(age === undefined ? [] : [t('recoverAge', { age: formatDuration(age) })]),
    ];
    const form = await ask({
        title: t('recoverQuestion', { plan }),
        text: loss.join(' '),
        verb: t('recover'),
        fields: <RecoverFields site={site} />,
        typeName: plan,
    });
    if (!form) return undefined;
    const time = String(form.get('before'));
    const before = time ? new Date(time).getTime() / 1000 : undefined;
    return { confirm: true, force: form.has('force'), live: form.has('live'), before };
}

/** Resolves to the parameters, or to undefined if the user cancels. */
async function askFor(row: Plan, verb: Verb): Promise<Params | undefined> {
    if (verb === 'check') return {};
    if (verb === 'recover') return askToRecover(row);
    const { plan = '', site = '' } = row;
    const question = {
        title: t(`${verb}Question`, { plan, site }),
        text: t(`${verb}Text`, { site }),
        verb: t(verb),
    };
    if (verb === 'rehearse') return (await confirm({ ...question, harmless: true })) ? {} : undefined;
    const fields = (
        <label class="check">
            <input type="checkbox" name="delete-snapshots" />
            {t('deleteSnapshots')}
        </label>
    );
    const form = await ask({ ...question, fields });
    return form ? { 'delete-snapshots': form.has('delete-snapshots') } : undefined;
}

/** Asks, starts the run, and shows its report. */
export async function runVerb(row: Plan, verb: Verb): Promise<void> {
    const params = await askFor(row, verb);
    if (!params) return;
    const { plan } = row;
    go(`/recovery/${plan}${verb === 'check' ? '?run=0' : ''}`);
    const started = request(`POST /cluster/recovery/{plan}/${verb}`, { plan, ...params });
    await runChange(`${t(verb)} · ${plan}`, started.finally(noteChange));
}
