// The groups, verbs and steps of a recovery plan.
import type { Api } from '../gen/api';
import type { Values } from './schema';

export type Plan = Api['GET /cluster/recovery/{plan}']['out'];
export type Report = Api['GET /cluster/recovery/{plan}/report']['out'];
export type GuestReport = NonNullable<Report['guests']>[number];

export const VERBS = ['check', 'rehearse', 'move', 'recover', 'return'] as const;
export type Verb = (typeof VERBS)[number];

/** A report gives the guests without a group the next index. */
export const GROUP_NAMES = Array.from({ length: 16 }, (_, index) => `group${index}`);

/** Returns the groups of a plan, one in each line. */
export function joinGroups(plan: Values): string {
    return GROUP_NAMES.flatMap((name) => plan[name] || []).join('\n');
}

/** The opposite of joinGroups(). The unused groups are empty, so that an edit deletes them. */
export function spreadGroups(text: string): Values {
    const lines = text.split('\n');
    return Object.fromEntries(GROUP_NAMES.map((name, index) => [name, lines[index] ?? '']));
}

export function isUnfinished({ result }: Plan): boolean {
    return result === 'failed' || result === 'interrupted';
}

/** Says why a verb has nothing to do. After an unfinished run, any verb may have something to complete or take back. */
export function obstacleOf(plan: Plan, verb: Verb): 'busy' | 'allHere' | 'allThere' | undefined {
    if (plan.result === 'running') return 'busy';
    if (verb === 'check' || isUnfinished(plan)) return undefined;
    if (verb === 'return') return plan.place === 'there' ? 'allThere' : undefined;
    return plan.place === 'here' ? 'allHere' : undefined;
}

export type StepState = 'ok' | 'working' | 'failed' | 'interrupted' | 'waiting';

/** Returns undefined for a step that the guest has not needed. */
export function stateOfStep(
    { steps = [], result }: Report,
    guest: GuestReport,
    step: string,
): StepState | undefined {
    if (step === guest.step && guest.state === 'failed') return 'failed';
    if (guest.done?.includes(step)) return 'ok';
    if (step === guest.step && guest.state === 'working')
        return result === 'running' ? 'working' : 'interrupted';
    return guest.state === 'ok' || steps.indexOf(step) < steps.indexOf(guest.step ?? '')
        ? undefined
        : 'waiting';
}
