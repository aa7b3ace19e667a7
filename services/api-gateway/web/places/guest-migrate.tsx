// Moves one guest to another node, and tells beforehand what stands in the way.
import { requestGuest } from '../app/guest-calls';
import { resourcesOf } from '../app/resources';
import { useLoad } from '../app/use-api';
import type { Result } from '../app/methods';
import type { Values } from '../core/schema';
import { Form } from '../forms/form';
import { closePanel, Panel } from '../forms/panel';
import { Loaded } from '../ui/parts';
import { t } from '../words/guest';
import { addressOf, methodOf } from './guest-config';
import type { GuestProps } from './guest-tabs';

type Preconditions = Result<'GET /nodes/{node}/qemu/{vmid}/migrate'>;

function remarks({
    local_disks = [],
    local_resources = [],
    not_allowed_nodes = {},
}: Preconditions): string[] {
    const missing = Object.entries(not_allowed_nodes).filter(([, why]) => why.unavailable_storages?.length);
    return [
        ...local_disks.map((disk) => t(disk.cdrom ? 'localCd' : 'localDisk', { volume: disk.volid ?? '' })),
        ...local_resources.map((name) => t('localDevice', { name })),
        ...missing.map(([node, why]) =>
            t('missingStorage', { node, names: why.unavailable_storages!.join(', ') }),
        ),
        ...new Set(Object.values(not_allowed_nodes).flatMap((why) => why.obstacles ?? [])),
    ];
}

function MigrateForm({ guest, found }: GuestProps & { found: Preconditions }) {
    const others = resourcesOf('node').filter((node) => node.status === 'online' && node.node !== guest.node);
    const targets = others.map((node) => node.node).sort();
    const running = guest.status === 'stopped' ? '' : '1';
    const isVm = guest.type === 'qemu';
    const mode: Values = isVm
        ? { online: running, 'with-local-disks': found.local_disks?.length ? running : '' }
        : { restart: running };
    const initial = {
        target: targets.find((node) => found.allowed_nodes?.includes(node)) ?? targets[0] ?? '',
    };
    return (
        <Form
            title={`${t('migrate')} · ${guest.name}`}
            verb={t('migrate')}
            method={methodOf(guest, 'POST', '/migrate')}
            fixed={addressOf(guest)}
            initial={{ ...initial, ...mode }}
            first={['target', ...Object.keys(mode)]}
            hide={isVm ? [] : ['online']}
            choices={{ target: targets }}
            onClose={closePanel}
        >
            {remarks(found).map((line) => (
                <p class="muted">{line}</p>
            ))}
        </Form>
    );
}

export default function GuestMigrate({ guest }: GuestProps) {
    const preconditions = useLoad(guest.node, () => requestGuest<Preconditions>(guest, 'GET', '/migrate'));
    return (
        <Panel title={t('migrate')} onClose={closePanel}>
            <Loaded from={preconditions}>{(found) => <MigrateForm guest={guest} found={found} />}</Loaded>
        </Panel>
    );
}
