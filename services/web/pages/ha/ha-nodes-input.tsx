// The nodes of an HA rule or group, each with a tick and a priority.
import { splitList } from '../../core/schema';
import { nodeNames } from '../../forms/choices';
import { Hint, type InputProps } from '../../forms/input';
import { t } from '../../texts/ha';

export function NodePriorities({ name, label, value, error, onChange }: InputProps) {
    const chosen = new Map(splitList(value).map((item) => [item.split(':')[0], item.split(':')[1] ?? '']));
    const change = (node: string, priority?: string) => {
        if (priority === undefined) chosen.delete(node);
        else chosen.set(node, priority.replace(/\D/g, ''));
        onChange([...chosen].map((pair) => pair.filter(Boolean).join(':')).join(','));
    };
    return (
        <fieldset class="input input-wide" name={name} aria-describedby="priority-hint">
            <legend>{label}</legend>
            {[...new Set([...nodeNames(), ...chosen.keys()])].map((node) => (
                <div class="row input-line" key={node}>
                    <label class="check grow">
                        <input
                            type="checkbox"
                            value={node}
                            checked={chosen.has(node)}
                            onChange={(event) => change(node, event.currentTarget.checked ? '' : undefined)}
                        />
                        {node}
                    </label>
                    {chosen.has(node) && (
                        <input
                            inputMode="numeric"
                            aria-label={`${t('priority')}: ${node}`}
                            placeholder={`${t('priority')} 0`}
                            value={chosen.get(node)}
                            onInput={(event) => change(node, event.currentTarget.value)}
                        />
                    )}
                </div>
            ))}
            <Hint id="priority-hint" error={error}>
                {t('priorityHelp')}
            </Hint>
        </fieldset>
    );
}
