// The changes of the whole datacenter, with filters.
import { query, setQuery } from '../../app/router';
import { Card } from '../../ui/parts';
import { t } from '../../texts/changes';
import { t as common } from '../../texts/common';
import { ChangeList } from './changes-list';

const AREAS: Record<string, string> = {
    guests: 'guest',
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

export default function Changes() {
    const area = query.value.get('area') ?? '';
    const user = query.value.get('user') ?? '';
    return (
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
            </div>
            <Card>
                <ChangeList key={`${area} ${user}`} kind={AREAS[area]} user={user || undefined} />
            </Card>
        </div>
    );
}
