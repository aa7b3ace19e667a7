// The form that sets up a tenant: a user with a pool, its limits, storages and a network.
import { lacks } from '../../app/rights';
import { go } from '../../app/router';
import { requestWithWarnings } from '../../app/tasks';
import { useLoad } from '../../app/use-api';
import { bridgeChoices, nodeNames, storageNames } from '../../forms/choices';
import { FormPanel } from '../../forms/form';
import { closePanel } from '../../forms/panel';
import { limitInputs } from '../../texts/pool-limits';
import { t, tenantInputs } from '../../texts/tenants';
import { Button } from '../../ui/button';

const METHOD = 'POST /access/tenants';

export function TenantButton() {
    return (
        <Button refusal={lacks(METHOD)} onClick={() => go('/pools?action=tenant')}>
            {t('setUp')}
        </Button>
    );
}

export function TenantForm() {
    const [node] = nodeNames();
    const bridges = useLoad(`bridges ${node}`, () => bridgeChoices(node)).data;
    const [limits, own] = [limitInputs(), tenantInputs()];
    const cure = {
        label: t('newNetwork'),
        href: '/network?action=private',
        refusal: lacks('POST /cluster/sdn/networks'),
    };
    return (
        <FormPanel
            title={t('setUp')}
            verb={t('verb')}
            method={METHOD}
            first={[
                'poolid',
                'userid',
                'password',
                'storage',
                'bridge',
                'max-cores',
                'max-memory',
                'max-disk',
            ]}
            initial={({ poolid }) => ({ userid: poolid ? `${poolid}@pve` : '' })}
            absent={({ userid }) => (!userid || userid.endsWith('@pve') ? [] : ['password'])}
            choices={{ storage: storageNames(), ...(bridges?.length ? { bridge: bridges } : {}) }}
            suggestions={{ poolid: [], userid: [] }}
            labels={{ ...limits.labels, ...own.labels }}
            help={{ ...limits.help, ...own.help }}
            notes={() => [{ text: t('ownNetwork'), tone: 'info', at: 'bridge', cure }]}
            send={(params) => requestWithWarnings(METHOD, params)}
            done={({ userid, poolid }) => t('done', { userid, poolid })}
            onClose={closePanel}
        />
    );
}
