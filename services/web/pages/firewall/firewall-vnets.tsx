// The applied vnets. The address ?vnet=NAME shows the firewall of one.
import { call } from '../../app/api';
import { query } from '../../app/router';
import { toText } from '../../core/schema';
import { useFresh } from '../../forms/data';
import { Section } from '../../forms/section';
import { Empty, Loaded } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { t } from '../../texts/firewall';
import { CLUSTER, vnetScope } from './firewall-scope';
import { ScopeViews } from './firewall-views';

const readVnets = () => call('GET /cluster/sdn/vnets', { running: 1 });

function Vnet({ name }: { name: string }) {
    const show = (zone?: string) =>
        zone ? (
            <>
                <h2 class="fw-warning">
                    <a class="underlined" href={CLUSTER.href('vnets')}>
                        {t('vnets')}
                    </a>{' '}
                    › {name}
                </h2>
                <ScopeViews scope={vnetScope(zone, name)} parts={['rules', 'options']} />
            </>
        ) : (
            <Empty title={common('notFound')} text={t('noVnets')} />
        );
    return (
        <Loaded from={useFresh('vnets', readVnets)}>
            {(all) => show(all.find(({ vnet }) => vnet === name)?.zone)}
        </Loaded>
    );
}

export function Vnets() {
    const chosen = query.value.get('vnet');
    if (chosen) return <Vnet key={chosen} name={chosen} />;
    return (
        <Section
            thing="vnet"
            title={t('vnets')}
            api="/cluster/sdn/vnets"
            read={readVnets}
            id="vnet"
            columns={[
                { title: common('name'), cell: ({ vnet }) => toText(vnet) },
                { title: t('zone'), cell: ({ zone }) => toText(zone) },
                { title: t('alias'), cell: ({ alias }) => toText(alias), minor: true },
            ]}
            link={({ zone, vnet }) => vnetScope(toText(zone), toText(vnet)).href('rules')}
            empty={t('noVnets')}
            add={false}
            edit={() => false}
            remove={() => false}
        />
    );
}
