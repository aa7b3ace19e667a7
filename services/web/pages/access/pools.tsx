// The pools.
import { query } from '../../app/router';
import { toText } from '../../core/schema';
import { Section } from '../../forms/section';
import { limitInputs } from '../../texts/pool-limits';
import { t } from '../../texts/sections';
import { placeOfPool, readPool } from './pool';
import { TenantButton, TenantForm } from './tenant-form';

export default function Pools() {
    return (
        <Section
            thing="pool"
            title={t('pools')}
            api="/pools"
            item="/pools"
            id="poolid"
            columns={['poolid', 'display-name', 'comment']}
            first={['poolid', 'display-name', 'comment']}
            link={(row) => placeOfPool(toText(row.poolid))}
            empty={t('noPools')}
            add={{ suggestions: { poolid: [] }, labels: limitInputs().labels }}
            edit={(row) => ({
                only: ['display-name', 'comment'],
                reread: () => readPool(toText(row.poolid)),
            })}
            remove={() => ({ lost: [t('lostPermissions')] })}
            panel={query.value.get('action') === 'tenant' && <TenantForm />}
        >
            <TenantButton />
        </Section>
    );
}
