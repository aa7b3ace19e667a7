// The second step of an import from Proxmox VE: the user's choices, and the buttons that plan again or import.
import { useId } from 'preact/hooks';
import { resourcesOf } from '../../app/resources';
import { useLoad } from '../../app/use-api';
import type { Option } from '../../core/choice';
import {
    countEntries,
    judgePlan,
    PARTS,
    targetIn,
    toggleItem,
    withPair,
    type Report,
} from '../../core/pve-import';
import { splitList } from '../../core/schema';
import { bridgeChoices } from '../../forms/choices';
import { Button } from '../../ui/button';
import { confirm } from '../../ui/dialog';
import { notifyError } from '../../ui/notices';
import { Card } from '../../ui/parts';
import { Picker } from '../../ui/picker';
import { t } from '../../texts/pve-import';
import { activity, carryOut, choices, choose, choosing, importTask, makePlan, plan } from './pve-run';

function PairInput(props: {
    map: 'node-map' | 'bridge-map';
    source?: string;
    target?: string;
    options: Option[];
}) {
    const { map, source = '', target = '', options } = props;
    const id = useId();
    const label = t(map, { name: source });
    return (
        <div class="input">
            <label for={id}>{label}</label>
            <Picker
                label={label}
                attributes={{ id, name: `${map}-${source}` }}
                options={[...new Map(options.map((option) => [option.value, option])).values()]}
                value={targetIn(choices.value[map], source) ?? target}
                onChange={(value) => value && choose(map, withPair(choices.value[map], source, value))}
            />
        </div>
    );
}

function Maps({ report: { nodes = [], bridges = [] } }: { report: Report }) {
    const plain = (value = ''): Option => ({ value, label: value });
    const targets = [...new Set(nodes.map(({ target }) => target))];
    const readBridges = () => Promise.all(targets.map((node) => bridgeChoices(node).catch(() => [])));
    const ownBridges = useLoad(targets.join(), readBridges).data?.flat() ?? [];
    const ownNodes = resourcesOf('node').map(({ name }) => plain(name));
    return (
        <>
            {nodes.map((pair) => (
                <PairInput key={`node ${pair.source}`} map="node-map" {...pair} options={ownNodes} />
            ))}
            {bridges.map((pair) => (
                <PairInput
                    key={pair.source}
                    map="bridge-map"
                    {...pair}
                    options={[plain(pair.source), ...ownBridges]}
                />
            ))}
        </>
    );
}

export function ChoicesCard({ report, name }: { report: Report; name: string }) {
    const { skip, exclude } = choices.value;
    const skipped = splitList(`${skip},${plan.value?.choices.skip}`);
    const parts = PARTS.filter((part) => countEntries(report, '', part) || skipped.includes(part));
    return (
        <Card title={t('choices', { name })}>
            <div class="form-inputs">
                <fieldset class="input input-wide input-pairs" name="parts" aria-label={t('parts')}>
                    {parts.map((part) => (
                        <div key={part}>
                            <label class="check">
                                <input
                                    type="checkbox"
                                    checked={!splitList(skip).includes(part)}
                                    onChange={() => choose('skip', toggleItem(skip, part))}
                                />
                                {t(part)}
                            </label>
                        </div>
                    ))}
                </fieldset>
                <Maps report={report} />
                <label class="field">
                    {t('exclude')}
                    <input
                        name="exclude"
                        autocomplete="off"
                        value={exclude}
                        onInput={(event) => choose('exclude', event.currentTarget.value)}
                    />
                    <small>{t('excludeHelp')}</small>
                </label>
                <div class="input-wide">
                    <Button onClick={() => (choosing.value = true)}>{t('changeSource')}</Button>
                </div>
            </div>
        </Card>
    );
}

export function PlanButtons({ report }: { report: Report }) {
    const planned = plan.value;
    if (!planned) return null;
    const { name, params } = planned.source;
    const verdict = activity.value ? 'running' : judgePlan(report, planned, choices.value);
    const start = async () => {
        const text = t(params.token ? 'importCluster' : 'importFile');
        if (
            !(await confirm({
                title: t('importQuestion', { name }),
                text,
                verb: t('import'),
                harmless: !params.token,
            }))
        )
            return;
        // The place shows the failure of a task, with its log.
        await carryOut(planned).catch((error) => importTask.value ?? notifyError(error, t('import')));
    };
    return (
        <div class="buttons form-buttons pve-buttons">
            <span class={verdict === 'hasErrors' ? 'bad' : ''} role="status">
                {t(verdict)}
            </span>
            <Button
                kind={verdict === 'outdated' ? 'main' : undefined}
                busy={verdict === 'running'}
                onClick={() => makePlan(planned.source).catch((error) => notifyError(error, t('plan')))}
            >
                {t('planAgain')}
            </Button>
            <Button
                kind={verdict === 'outdated' ? undefined : 'main'}
                refusal={verdict === 'ready' ? undefined : t(verdict)}
                onClick={start}
            >
                {t('import')}
            </Button>
        </div>
    );
}
