// The five verbs of a recovery plan, with their questions.
import { signal, type Signal } from '@preact/signals';
import { request } from '../../app/api';
import { lacks } from '../../app/rights';
import { go } from '../../app/router';
import { findSite } from '../../app/sites';
import { obstacleOf, type Plan, type Verb } from '../../core/recovery';
import type { Params } from '../../core/request';
import { noteChange, runChange } from '../../forms/data';
import { t } from '../../texts/recovery';
import { ask } from '../../ui/dialog';
import type { IconName } from '../../ui/icon';
import { Note } from '../../ui/note';
import { previewed } from '../../ui/preview';

export const VERB_ICONS: Record<Verb, IconName> = {
    check: 'check',
    rehearse: 'play',
    move: 'move',
    recover: 'warning',
    return: 'undo',
};

export function verbRefusal(plan: Plan, verb: Verb): string | undefined {
    const needsSite = verb === 'move' || verb === 'return';
    const obstacle =
        obstacleOf(plan, verb) ??
        (needsSite && findSite(plan.site)?.status === 'away' ? 'needsSite' : undefined);
    return (
        lacks(`POST /cluster/recovery/{plan}/${verb}`) ?? (obstacle && t(obstacle, { site: plan.site ?? '' }))
    );
}

const send = ({ plan }: Plan, verb: Verb, params: Params) =>
    request(`POST /cluster/recovery/{plan}/${verb}`, { plan, ...params });

function RecoverFields({ site, params }: { site: string; params: Signal<Params> }) {
    const setTime = (time: string) =>
        (params.value = time ? { before: new Date(time).getTime() / 1000 } : {});
    return (
        <>
            <Note tone="bad" text={t('recoverRisk', { site })} />
            <label class="field">
                {t('before')}
                <input type="datetime-local" onChange={(event) => setTime(event.currentTarget.value)} />
                <small>{t('beforeHelp')}</small>
            </label>
        </>
    );
}

async function askToRecover(row: Plan): Promise<Params | undefined> {
    const { plan = '', site = '' } = row;
    const params = signal<Params>({});
    const form = await ask({
        title: t('recoverQuestion', { plan }),
        text: t('recoverLoss'),
        verb: t('recover'),
        ...previewed({
            calls: [(more) => send(row, 'recover', more)],
            name: plan,
            options: [
                { name: 'live', label: t('live') },
                { name: 'force', label: t('force') },
            ],
            fields: <RecoverFields {...{ site, params }} />,
            params,
        }),
    });
    return form ? { ...params.value, ...(Object.fromEntries(form) as Params), confirm: true } : undefined;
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
    const fresh = (
        <label class="check">
            <input type="checkbox" name="fresh" value="1" defaultChecked={row['data-age'] === undefined} />
            {t('fresh')}
        </label>
    );
    const options = [{ name: 'delete-snapshots', label: t('deleteSnapshots') }];
    const form = await ask({
        ...question,
        ...(verb === 'rehearse'
            ? { fields: fresh, harmless: true }
            : previewed({ calls: [(more) => send(row, verb, more)], name: plan, options })),
    });
    return form ? (Object.fromEntries(form) as Params) : undefined;
}

/** Asks, starts the run, and shows its report. */
export async function runVerb(row: Plan, verb: Verb): Promise<void> {
    const params = await askFor(row, verb);
    if (!params) return;
    const { plan } = row;
    go(`/recovery/${plan}${verb === 'check' ? '?run=0' : ''}`);
    await runChange(`${t(verb)} · ${plan}`, send(row, verb, params).finally(noteChange));
}
