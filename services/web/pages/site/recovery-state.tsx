// The state of a plan, a run, a guest or a step, as a shape and a word.
import type { Plan } from '../../core/recovery';
import { t } from '../../texts/recovery';
import { Icon, Spinner } from '../../ui/icon';

export function StateShape({ state }: { state: string }) {
    if (state === 'running' || state === 'working') return <Spinner />;
    if (state === 'ok' || state === 'ready') return <Icon name="check" tone="ok" />;
    if (state === 'failed' || state === 'failing') return <Icon name="warning" tone="bad" />;
    if (state === 'stale' || state === 'degraded' || state === 'interrupted')
        return <Icon name="warning" tone="warn" />;
    return <Icon name="dots" tone="off" />;
}

export function State({ state = '', verb }: { state?: string; verb?: string }) {
    return (
        <span class="name">
            <StateShape state={state} />
            {verb && `${t.known(`run-${verb}`)}: `}
            {t.known(`state-${state}`)}
        </span>
    );
}

export function describePlace({ place, site = '' }: Pick<Plan, 'place' | 'site'>): string {
    return t(place === 'here' || place === 'mixed' ? place : 'there', { site });
}
