// High availability: status, resources, rules, groups and fence devices.
import { resourcesOf } from '../../app/resources';
import { lacks } from '../../app/rights';
import { query } from '../../app/router';
import type { Guest } from '../../core/resource';
import { splitList, toText } from '../../core/schema';
import { Answer } from '../../forms/answer';
import { nameOfResource, nodeNames } from '../../forms/choices';
import { useFreshApi, type Row } from '../../forms/data';
import { labelOf } from '../../forms/schema';
import { Section, type RowAction } from '../../forms/section';
import { Subtabs } from '../../forms/subtabs';
import type { IconName } from '../../ui/icon';
import { Loaded } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { t as ha } from '../../texts/ha';
import { t } from '../../texts/sections';
import {
    describeFenceAgent,
    fenceForm,
    fenceOptions,
    groupForm,
    newResourceForm,
    resourceForm,
    ruleForm,
} from './ha-forms';
import { sidOf, useRemedies } from './ha-remedies';
import { HaStatus } from './ha-status';
import { NodesTabs } from '../node/nodes-tabs';
import type { PlaceProps } from '../places';

const RESOURCE = '/cluster/ha/resources/{sid}';

function Reading({ method, params }: { method: string; params: Row }) {
    return <Loaded from={useFreshApi(method, params, 0)}>{(data) => <Answer data={data} />}</Loaded>;
}

function resourceActions(): RowAction[] {
    const order = (name: 'migrate' | 'relocate' | 'stop', icon: IconName): RowAction => ({
        name,
        icon,
        label: t(name),
        form: (row) => ({
            method: `POST ${RESOURCE}/${name}`,
            fixed: { sid: toText(row.sid) },
            choices: { node: nodeNames() },
        }),
    });
    const why = (row: Row) => <Reading method={`GET ${RESOURCE}/why`} params={{ sid: row.sid }} />;
    return [
        { name: 'why', icon: 'find', label: t('why'), view: why },
        order('migrate', 'move'),
        order('relocate', 'move'),
        order('stop', 'stop'),
    ];
}

function Resources() {
    const remedies = useRemedies();
    const managed = (resourcesOf('qemu', 'lxc') as Guest[]).filter(({ hastate }) => hastate).map(sidOf);
    return (
        <Section
            thing="haResource"
            title={t('resources')}
            api="/cluster/ha/resources"
            id="sid"
            nameOf={(row) => nameOfResource(toText(row.sid))}
            columns={[
                { title: t('guest'), cell: (row) => nameOfResource(toText(row.sid)) },
                'state',
                'max_restart',
                'max_relocate',
                'comment',
            ]}
            empty={t('noResources')}
            add={newResourceForm(remedies, query.value.get('for') ?? '', managed)}
            edit={resourceForm}
            remove={() => ({ lost: [t('lostHa')], kept: [t('keptGuest')] })}
            actions={resourceActions()}
        />
    );
}

function nodesColumn() {
    const describe = (item: string) => {
        const [node, priority] = item.split(':');
        return priority ? ha('nodeWithPriority', { node, priority }) : node;
    };
    return {
        title: labelOf('nodes'),
        cell: (row: Row) => splitList(toText(row.nodes)).map(describe).join(', '),
    };
}

function Rules() {
    const guestsOf = (row: Row) => splitList(toText(row.resources)).map(nameOfResource).join(', ');
    const form = ruleForm();
    return (
        <Section
            thing="rule"
            title={t('rules')}
            api="/cluster/ha/rules"
            id="rule"
            columns={[
                'rule',
                'type',
                { title: common('guests'), cell: guestsOf, minor: true },
                nodesColumn(),
                'affinity',
                'disable',
                'errors',
            ]}
            first={['rule', 'type', 'resources', 'nodes', 'strict', 'affinity', 'disable', 'comment']}
            empty={t('noRules')}
            add={{ ...form, initial: { type: 'node-affinity', affinity: 'negative' } }}
            edit={() => form}
        />
    );
}

function Groups() {
    return (
        <Section
            thing="group"
            title={t('groups')}
            api="/cluster/ha/groups"
            id="group"
            columns={['group', nodesColumn(), 'restricted', 'nofailback', 'comment']}
            empty={t('noHaGroups')}
            add={{ ...groupForm(), hide: ['type'] }}
            edit={groupForm}
        />
    );
}

function Fencing() {
    const power = (row: Row) => (
        <Reading method="GET /cluster/ha/fencing/{node}/power" params={{ node: row.node }} />
    );
    return (
        <Section
            thing="fenceDevice"
            title={t('fencing')}
            api="/cluster/ha/fencing"
            id="node"
            columns={[
                'node',
                { title: ha('fenceAgent'), cell: (row) => describeFenceAgent(toText(row.agent)) },
                {
                    title: ha('deviceAddress'),
                    cell: (row) => fenceOptions(toText(row.options))['device-address'],
                },
                'disable',
                'comment',
            ]}
            empty={t('noFencing')}
            add={{
                method: 'PUT /cluster/ha/fencing/{node}',
                choices: { node: nodeNames() },
                ...fenceForm(),
            }}
            edit={fenceForm}
            actions={[
                {
                    name: 'test',
                    icon: 'power',
                    label: t('testDevice'),
                    view: power,
                    refusal: lacks('GET /cluster/ha/fencing/{node}/power'),
                },
            ]}
        />
    );
}

export default function HighAvailability({ params }: PlaceProps) {
    const tabs = [
        { name: 'status', title: common('status'), view: HaStatus },
        { name: 'resources', title: t('resources'), view: Resources },
        { name: 'rules', title: t('rules'), view: Rules },
        { name: 'groups', title: t('groups'), view: Groups },
        { name: 'fencing', title: t('fencing'), view: Fencing },
    ];
    return <Subtabs label={t('ha')} base="/ha" tabs={tabs} current={params.tab} row={NodesTabs} />;
}
