// The choices that all selected machines share: storage, bridges and start.
import { useLoad } from '../../app/use-api';
import type { Choice, Option } from '../../core/choice';
import { diskBytesOf, networksOf, type Metadata, type Start, type Target } from '../../core/machine-import';
import { bridgeChoices, storageChoices, storageNames } from '../../forms/choices';
import { freeBytes } from '../../forms/size-notes';
import { Note } from '../../ui/note';
import { Card } from '../../ui/parts';
import { formatBytes } from '../../words/format';
import { t } from '../../texts/machine-import';

const LIVE_AT_ONCE = 4;

interface Facts {
    node: string;
    machines: Metadata[];
    bridges: Option[];
    isHost: boolean;
}

export function useBridges(node: string): Option[] {
    return useLoad(node, () => bridgeChoices(node)).data ?? [];
}

/** Fills in what the user has not chosen. A bridge with the name of the network is the best guess. */
export function completeTarget({ node, machines, bridges, isHost }: Facts, edits: Partial<Target>): Target {
    const storages = storageNames(node, 'images');
    const guess = (network: string) =>
        [network, 'vmbr0'].find((name) => bridges.some(({ value }) => value === name)) ??
        bridges.at(0)?.value ??
        '';
    return {
        storage: storages.find((name) => name === edits.storage) ?? storages[0] ?? '',
        bridges: Object.fromEntries(
            networksOf(machines).map((name) => [name, edits.bridges?.[name] ?? guess(name)]),
        ),
        keepsMacs: edits.keepsMacs ?? true,
        start: edits.start === 'live' && !isHost ? 'after' : (edits.start ?? 'no'),
    };
}

export function Select(props: {
    name: string;
    label: string;
    value: string;
    choices: Choice[];
    onChange: (value: string) => void;
}) {
    const options = props.choices.map((choice) =>
        typeof choice === 'string' ? { value: choice, label: choice } : choice,
    );
    return (
        <label class="field">
            {props.label}
            <select
                name={props.name}
                value={props.value}
                onChange={(event) => props.onChange(event.currentTarget.value)}
            >
                {options.map(({ value, label }) => (
                    <option key={value} value={value}>
                        {label}
                    </option>
                ))}
            </select>
        </label>
    );
}

function Risks({ facts: { node, machines }, target }: { facts: Facts; target: Target }) {
    const free = freeBytes(node, target.storage);
    const size = machines.reduce((sum, machine) => sum + diskBytesOf(machine), 0);
    const isLive = target.start === 'live';
    return (
        <>
            {!target.storage && <Note tone="bad" text={t('noStorage')} />}
            {free !== undefined && size > free && (
                <Note text={t('noRoom', { size: formatBytes(size), free: formatBytes(free) })} />
            )}
            {isLive && <Note text={t('liveRisk')} />}
            {isLive && machines.length > LIVE_AT_ONCE && <Note text={t('liveMany')} />}
        </>
    );
}

export function TargetCard(props: {
    facts: Facts;
    target: Target;
    edit: (changes: Partial<Target>) => void;
}) {
    const { facts, target, edit } = props;
    const starts: Start[] = facts.isHost ? ['no', 'after', 'live'] : ['no', 'after'];
    return (
        <Card title={t('target')}>
            <div class="stack">
                <Select
                    name="disks-on"
                    label={t('storage')}
                    value={target.storage}
                    choices={storageChoices(facts.node, 'images')}
                    onChange={(storage) => edit({ storage })}
                />
                {Object.entries(target.bridges).map(([name, bridge]) => (
                    <Select
                        key={name}
                        name="bridge"
                        label={name ? t('network', { name }) : t('unnamedNetwork')}
                        value={bridge}
                        choices={[...facts.bridges, { value: '', label: t('unconnected') }]}
                        onChange={(value) => edit({ bridges: { ...target.bridges, [name]: value } })}
                    />
                ))}
                <label class="check">
                    <input
                        type="checkbox"
                        checked={target.keepsMacs}
                        onChange={(event) => edit({ keepsMacs: event.currentTarget.checked })}
                    />
                    {t('keepMacs')}
                </label>
                <Select
                    name="start"
                    label={t('start')}
                    value={target.start}
                    choices={starts.map((value) => ({ value, label: t(`start-${value}`) }))}
                    onChange={(start) => edit({ start: start as Start })}
                />
                <Risks facts={facts} target={target} />
            </div>
        </Card>
    );
}
