// The firewall of the cluster: the rules of all nodes, the objects that rules share, and the vnets.
import { may } from '../../app/rights';
import { query } from '../../app/router';
import { FoldingTabs } from '../../forms/subtabs';
import { Empty } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { t } from '../../texts/firewall';
import { t as places } from '../../texts/places';
import ChangesTab from '../activity/changes-list';
import { Groups } from './firewall-objects';
import { CLUSTER, seesCluster } from './firewall-scope';
import { SwitchWarning } from './firewall-status';
import { VIEWS } from './firewall-views';
import { Vnets } from './firewall-vnets';
import type { PlaceProps } from '../places';

const names = ['rules', 'groups', 'aliases', 'ipsets', 'vnets', 'options', 'explain', 'changes'] as const;
const Changes = () => <ChangesTab kind="firewall,security-group,ipset,alias" />;

const PROBES = {
    '/firewall/groups': '/cluster/firewall/groups',
    '/firewall/aliases': '/cluster/firewall/aliases',
    '/firewall/ipsets': '/cluster/firewall/ipset',
    '/firewall/vnets': '/cluster/sdn/vnets',
};

function isAllowed(name: string): boolean {
    return name === 'explain' || (name === 'vnets' ? may('GET /cluster/sdn/vnets/{vnet}') : seesCluster());
}

export default function Firewall({ params }: PlaceProps) {
    const allowed = names.filter(isAllowed);
    const current = allowed.find((name) => name === (params.tab ?? allowed[0]));
    if (!current) return <Empty title={common('notFound')} />;
    const View = { ...VIEWS, groups: Groups, vnets: Vnets, changes: Changes }[current];
    const showsVnet = current === 'vnets' && query.value.has('vnet'); // it has a row of its own
    const links = allowed.map((name) => ({
        href: CLUSTER.href(name),
        title: t(name),
        folded: name === 'changes',
    }));
    return (
        <>
            {!showsVnet && (
                <FoldingTabs
                    probes={PROBES}
                    label={places('firewall')}
                    links={links}
                    current={CLUSTER.href(current)}
                />
            )}
            {seesCluster() && <SwitchWarning scope={CLUSTER} />}
            <View key={current} scope={CLUSTER} />
        </>
    );
}
