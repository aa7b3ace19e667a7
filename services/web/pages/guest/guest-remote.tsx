// Moves one guest to another cluster.
import { nameGuests } from '../../app/guest-calls';
import { isOn } from '../../core/schema';
import { FormPanel } from '../../forms/form';
import { closePanel } from '../../forms/panel';
import { hasForm } from '../../forms/schema';
import { Note } from '../../ui/note';
import { t as actions } from '../../texts/guest-actions';
import { t } from '../../texts/remote';
import { addressOf, methodOf } from './guest-config';
import type { GuestProps } from './guest-tabs';

const ENDPOINT = ['host', 'apitoken', 'fingerprint'].map((part) => `target-endpoint.${part}`);

export default function GuestRemote({ guest }: GuestProps) {
    const method = methodOf(guest, 'POST', '/remote_migrate');
    if (!hasForm(method)) return null;
    const running = guest.status !== 'stopped';
    const same = [{ value: '1', label: t('sameNames') }];
    const title = `${actions('remote')} · ${nameGuests([guest])}`;
    return (
        <FormPanel
            title={title}
            verb={t('move')}
            method={method}
            fixed={addressOf(guest)}
            initial={{ 'target-storage': '1', 'target-bridge': '1', restart: running ? '1' : '' }}
            spread={['target-endpoint']}
            first={[...ENDPOINT, 'target-storage', 'target-bridge', 'target-vmid', 'restart', 'delete']}
            suggestions={{ 'target-storage': same, 'target-bridge': same }}
            help={{ 'target-storage': t('pairsHelp'), 'target-bridge': t('pairsHelp') }}
            effective={{ 'target-vmid': String(guest.vmid) }}
            hide={['online']}
            labels={{
                'target-endpoint.host': t('endpoint'),
                'target-bridge': t('bridge'),
                'target-vmid': t('vmid'),
                delete: t('delete'),
            }}
            question={(params) =>
                isOn(params.delete) ? { title, verb: t('move'), lost: [t('lost')] } : undefined
            }
            onClose={closePanel}
        >
            {running && guest.type === 'qemu' && <Note text={t('stopFirst')} />}
        </FormPanel>
    );
}
