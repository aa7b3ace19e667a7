// The changes of the whole datacenter, with filters.
import { request } from '../../app/api';
import { may } from '../../app/rights';
import { query, setQuery } from '../../app/router';
import { EVERY } from '../../core/rights';
import { FormPanel } from '../../forms/form';
import { closePanel, openPanel, Split } from '../../forms/panel';
import { Button } from '../../ui/button';
import { Card } from '../../ui/parts';
import { previewed } from '../../ui/preview';
import { t } from '../../texts/changes';
import { t as common } from '../../texts/common';
import { ChangeList } from './changes-list';
import { UNDO } from './undo';

const AREAS: Record<string, string> = {
    guests: 'guest,bin',
    fleets: 'fleet,kubernetes,kubernetes-version',
    nodes: 'node',
    storage: 'storage,image-source',
    network: 'zone,vnet,subnet,controller,fabric,prefix-list,route-map,ipam,dns',
    firewall: 'firewall,security-group,ipset,alias',
    access: 'user,token,group,role,permission,pool,realm',
    jobs: 'job,replication',
    ha: 'ha-resource,ha-rule,ha-group,fence-device',
    sites: 'site,recovery-plan',
    settings:
        'datacenter,notification,metric-server,acme-plugin,pci-mapping,usb-mapping,dir-mapping,cpu-model,file',
};

function UndoAll({ user }: { user: string }) {
    return (
        <FormPanel
            title={t('undoAllTitle')}
            verb={t('undoVerb')}
            method={UNDO}
            fixed={{ yes: 1 }}
            only={['user', 'since']}
            initial={{ user, since: '1h' }}
            needed={() => ['user', 'since']}
            labels={{ user: t('undoWho'), since: t('undoSince') }}
            help={{ user: t('undoWhoHelp'), since: t('undoSinceHelp') }}
            question={(params) => ({
                title: t('undoAllQuestion', { user: params.user }),
                verb: t('undoVerb'),
                ...previewed({
                    calls: [(more) => request(UNDO, { ...params, ...more })],
                    name: params.user,
                    isLong: true,
                }),
            })}
            onClose={closePanel}
        />
    );
}

export default function Changes() {
    const area = query.value.get('area') ?? '';
    const user = query.value.get('user') ?? '';
    const mayUndoAll = may(UNDO, { user: EVERY });
    return (
        <Split panel={mayUndoAll && query.value.get('action') === 'undo' && <UndoAll user={user} />}>
            <div class="page">
                <div class="row">
                    <label class="check">
                        {t('area')}
                        <select
                            name="area"
                            value={area}
                            onChange={(event) => setQuery({ area: event.currentTarget.value })}
                        >
                            <option value="">{t('everything')}</option>
                            {Object.keys(AREAS).map((name) => (
                                <option key={name} value={name}>
                                    {t.known(`area-${name}`)}
                                </option>
                            ))}
                        </select>
                    </label>
                    <label class="check">
                        {common('user')}
                        <input
                            type="search"
                            name="user"
                            placeholder="ann@pve"
                            defaultValue={user}
                            onChange={(event) => setQuery({ user: event.currentTarget.value.trim() })}
                        />
                    </label>
                    {mayUndoAll && (
                        <Button icon="undo" onClick={() => openPanel({ action: 'undo' })}>
                            {t('undoAll')}
                        </Button>
                    )}
                </div>
                <Card>
                    <ChangeList key={`${area} ${user}`} kind={AREAS[area]} user={user || undefined} />
                </Card>
            </div>
        </Split>
    );
}
