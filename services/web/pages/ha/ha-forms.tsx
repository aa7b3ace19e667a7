// The forms of high availability: a resource, a rule and a fence device.
import { request } from '../../app/api';
import { findGuest, resourcesOf } from '../../app/resources';
import { formatProperty, parseProperty } from '../../core/property';
import type { Guest } from '../../core/resource';
import { toText, type Values } from '../../core/schema';
import type { Row } from '../../forms/data';
import type { InputProps } from '../../forms/input';
import { Radios } from '../../forms/radios';
import { labelOf, wordFor } from '../../forms/schema';
import type { FormSpec } from '../../forms/use-form';
import { t as common } from '../../texts/common';
import { t } from '../../texts/ha';
import { t as sections } from '../../texts/sections';
import { NodePriorities } from './ha-nodes-input';
import { REMEDY_INPUTS, sidOf, type Remedies } from './ha-remedies';

const STATES = ['started', 'stopped', 'disabled', 'ignored'];
const FENCE_AGENTS = ['fence_ipmilan', 'fence_redfish', 'fence_idrac', 'fence_ilo5', 'fence_apc_snmp'];

/** Each value has its word, and a sentence below it. */
function radios(name: string, values: string[]) {
    return (input: InputProps) => (
        <Radios
            {...input}
            value={input.value === 'enabled' ? 'started' : input.value || values[0]}
            options={values.map((value) => ({
                value,
                label: wordFor(name, value),
                detail: t.known(`about ${value}`),
            }))}
        />
    );
}

export function resourceForm(): Partial<FormSpec> {
    return {
        first: ['sid', ...REMEDY_INPUTS, 'state', 'comment'],
        labels: { sid: sections('guest'), state: t('wantedState') },
        choices: { state: STATES },
        help: { state: '' },
    };
}

/** The form keeps the state that the guest has. A guest in `managed` is a resource already, and gets only its remedy. */
export function newResourceForm(remedies: Remedies, sid: string, managed: string[]): Partial<FormSpec> {
    const shared = resourceForm();
    const stateOf = (id: string) =>
        findGuest(id.replace(/.*:/, ''))?.status === 'stopped' ? 'stopped' : 'started';
    const guests = (resourcesOf('qemu', 'lxc') as Guest[])
        .filter((guest) => !guest.template && !managed.includes(sidOf(guest)))
        .sort((a, b) => a.vmid - b.vmid)
        .map((guest) => ({ value: sidOf(guest), label: `${guest.name} (${guest.vmid})` }));
    return {
        ...shared,
        ...remedies.form,
        hide: ['type', 'local-disks'],
        labels: { ...shared.labels, ...remedies.form.labels },
        help: { ...shared.help, ...remedies.form.help },
        initial: (edits) => ({
            sid,
            state: stateOf(edits.sid ?? sid),
            ...remedies.initial({ sid, ...edits }),
        }),
        suggestions: { sid: guests },
        choices: (values) => ({ state: STATES, ...remedies.choices(values) }),
        // The first run of a new replication takes a while.
        toRequest: (values) => ({
            ...values,
            'local-disks': ['replicate', 'accept'].includes(values.remedy) ? '1' : '',
        }),
        send: async (params, values) => {
            await remedies.apply(values);
            return managed.includes(params.sid) && values.remedy
                ? null
                : request('POST /cluster/ha/resources', params);
        },
    };
}

export function ruleForm(): Partial<FormSpec> {
    return {
        controls: {
            type: radios('type', ['node-affinity', 'resource-affinity']),
            affinity: radios('affinity', ['negative', 'positive']),
            nodes: (input) => <NodePriorities {...input} />,
        },
        labels: { resources: common('guests'), rule: labelOf('name'), strict: t('onlyTheseNodes') },
        help: { rule: '', strict: '', disable: '' },
    };
}

export function groupForm(): Partial<FormSpec> {
    return {
        controls: { nodes: (input) => <NodePriorities {...input} /> },
        labels: { group: labelOf('name') },
        help: { group: '' },
    };
}

export function describeFenceAgent(agent: string): string {
    return t.has(agent) ? t.known(agent) : agent;
}

/** Splits the options of a device into the two that all have, and the others. */
export function fenceOptions(options: string): Values {
    const { ip = '', username = '', ...others } = parseProperty(options, {});
    return { 'device-address': ip, 'device-user': username, 'more-options': formatProperty(others, {}) };
}

/** Unchanged options stay as they are written, because a change needs the password again. */
export function fenceForm(row: Row = {}): Partial<FormSpec> {
    const options = toText(row.options);
    const before = fenceOptions(options);
    const join = (values: Values) =>
        [
            values['device-address'] && `ip=${values['device-address']}`,
            values['device-user'] && `username=${values['device-user']}`,
            values['more-options'],
        ]
            .filter(Boolean)
            .join(',');
    return {
        extra: Object.fromEntries(Object.keys(before).map((name) => [name, { type: 'string' }])),
        first: ['node', 'agent', 'device-address', 'device-user', 'password', 'more-options'],
        hide: ['options'],
        initial: before,
        labels: {
            agent: t('fenceAgent'),
            'device-address': t('deviceAddress'),
            'device-user': labelOf('user'),
            'more-options': t('moreOptions'),
        },
        help: { node: '', agent: '', 'more-options': t('moreOptionsHelp') },
        suggestions: {
            agent: FENCE_AGENTS.map((value) => ({ value, label: describeFenceAgent(value), detail: value })),
        },
        errorsAt: { options: 'more-options' },
        toRequest: (values) => ({
            ...values,
            options: join(values) === join(before) ? options : join(values),
        }),
    };
}
