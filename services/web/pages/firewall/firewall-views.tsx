// The second row of tabs in the firewall of a node, a guest or a vnet. The address ?part=NAME chooses the view.
import { query } from '../../app/router';
import { SubtabLinks } from '../../forms/subtabs';
import { Empty } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { t } from '../../texts/firewall';
import { t as places } from '../../texts/places';
import { Explain } from './firewall-explain';
import { Log } from './firewall-log';
import { Aliases, IpSets } from './firewall-objects';
import { Options } from './firewall-options';
import { Rules } from './firewall-rules';
import type { ScopeProps } from './firewall-scope';
import { StatusView, StatusWarning, SwitchWarning } from './firewall-status';
import './firewall.css';

export const VIEWS = {
    status: StatusView,
    rules: Rules,
    options: Options,
    aliases: Aliases,
    ipsets: IpSets,
    log: Log,
    explain: Explain,
};

export type Part = keyof typeof VIEWS;

export function ScopeViews({ scope, parts }: ScopeProps & { parts: Part[] }) {
    const current = parts.find((part) => part === (query.value.get('part') ?? parts[0]));
    if (!current) return <Empty title={common('notFound')} />;
    const View = VIEWS[current];
    const Warning = scope.kind === 'vnet' ? SwitchWarning : StatusWarning;
    const links = parts.map((part) => ({ href: scope.href(part), title: t(part) }));
    const label = scope.kind === 'vnet' ? t('switchOf', { owner: t('vnetName') }) : places('firewall');
    return (
        <>
            <SubtabLinks {...{ label, links }} current={scope.href(current)} />
            {current !== 'status' && <Warning scope={scope} />}
            <View key={current} scope={scope} />
        </>
    );
}
