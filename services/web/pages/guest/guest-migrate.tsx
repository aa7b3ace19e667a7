// Moves one guest to another node, and tells beforehand what stands in the way.
import { requestGuest } from '../../app/guest-calls';
import { resourcesOf } from '../../app/resources';
import { useLoad } from '../../app/use-api';
import type { Result } from '../../app/methods';
import type { Guest } from '../../core/resource';
import type { Values } from '../../core/schema';
import { storageNames } from '../../forms/choices';
import { Form } from '../../forms/form';
import { closePanel, Panel } from '../../forms/panel';
import type { FormNote } from '../../forms/use-form';
import { Loaded } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { t } from '../../texts/guest';
import { addressOf, methodOf } from './guest-config';
import type { GuestProps } from './guest-tabs';

type Preconditions = Result<'GET /nodes/{node}/qemu/{vmid}/migrate'>;

/** Returns what the migration to this node does, and what stands in its way. */
function notesFor(guest: Guest, found: Preconditions, node: string): FormNote[] {
    const { local_disks = [], local_resources = [], not_allowed_nodes = {} } = found;
    const { unavailable_storages: missing = [], obstacles = [] } = not_allowed_nodes[node] ?? {};
    const cure = {
        label: t(guest.type === 'qemu' ? 'hardware' : 'resources'),
        href: `/guest/${guest.vmid}/hardware`,
    };
    return [
        ...local_disks.map(({ cdrom, volid: volume = '' }): FormNote =>
            cdrom
                ? { text: t('localCd', { volume }), cure }
                : { text: t('localDisk', { volume }), tone: 'info' },
        ),
        ...local_resources.map((name) => ({ text: t('localDevice', { name }), cure })),
        ...(missing.length > 0 ? [{ text: t('missingStorage', { node, names: missing.join(', ') }) }] : []),
        ...obstacles.map((text) => ({ text })),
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
    const toNodes = { label: common('nodes'), href: '/nodes' };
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
            first={['target', 'targetstorage', 'target-storage', ...(running ? Object.keys(mode) : [])]}
            hide={isVm ? [] : ['online']}
            choices={{ target: targets }}
            suggestions={({ target }) => {
                const storages = storageNames(target, isVm ? 'images' : 'rootdir');
                return { targetstorage: storages, 'target-storage': storages };
            }}
            help={{ target: '', targetstorage: '', 'target-storage': '' }}
            effective={{ targetstorage: t('sameStorages'), 'target-storage': t('sameStorages') }}
            notes={({ target }) =>
                targets.length > 0
                    ? notesFor(guest, found, target)
                    : [{ text: t('noOtherNode'), cure: toNodes, blocks: true }]
            }
            onClose={closePanel}
        />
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
