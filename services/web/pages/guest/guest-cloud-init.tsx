// The settings that cloud-init applies when a VM boots.
import { requestGuest } from '../../app/guest-calls';
import { lacksOn } from '../../app/rights';
import { query } from '../../app/router';
import { Answer } from '../../forms/answer';
import { runChange } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel, openPanel } from '../../forms/panel';
import { hasForm } from '../../forms/schema';
import { Button } from '../../ui/button';
import { Note } from '../../ui/note';
import { Loaded } from '../../ui/parts';
import { t } from '../../texts/guest';
import {
    addressOf,
    GuestSettings,
    methodOf,
    namesIn,
    plainNames,
    useGuestConfig,
    type GuestConfig,
} from './guest-config';
import { deviceInputs } from './guest-edit-forms';
import type { GuestProps } from './guest-tabs';

function CloudInit({ guest, config }: GuestProps & { config: GuestConfig }) {
    const cards = Object.keys(config.values).filter((name) => /^net\d+$/.test(name));
    const addresses = cards.sort().map((name) => name.replace('net', 'ipconfig'));
    const names = namesIn(guest, config, 'cloudinit', [
        'ciuser',
        'cipassword',
        'sshkeys',
        ...addresses,
        ...plainNames(guest),
    ]);
    const hasDrive = Object.entries(config.values).some(
        ([name, value]) => /^(ide|sata|scsi)\d/.test(name) && value.includes('cloudinit'),
    );
    const addDrive = { label: t('addCloudInit'), href: `/guest/${guest.vmid}/hardware?add=cloudinit` };
    const dump = methodOf(guest, 'GET', '/cloudinit/dump');
    const regenerate = () => runChange(t('regenerate'), requestGuest(guest, 'PUT', '/cloudinit'));
    const panel = query.value.get('action') === 'dump' && hasForm(dump) && (
        <FormPanel
            title={t('showResult')}
            verb={t('show')}
            method={dump}
            fixed={addressOf(guest)}
            initial={{ type: 'user' }}
            choices={{
                type: (['user', 'network', 'meta'] as const).map((value) => ({
                    value,
                    label: t(`dump-${value}`),
                })),
            }}
            result={(data) => <Answer data={data} />}
            onClose={closePanel}
        />
    );
    return (
        <GuestSettings
            title={t('cloudInit')}
            guest={guest}
            config={config}
            names={names}
            first={['ciuser', 'cipassword', 'sshkeys', ...addresses, 'nameserver', 'searchdomain']}
            form={(name) => deviceInputs(guest, name, config.values)}
            panel={panel}
        >
            {!hasDrive && <Note text={t('noCloudInit')} cure={addDrive} />}
            <div class="row">
                <span class="grow muted">{hasDrive && t('cloudInitWhen')}</span>
                {hasForm(dump) && (
                    <Button onClick={() => openPanel({ action: 'dump' })}>{t('showResult')}</Button>
                )}
                {hasDrive && hasForm(methodOf(guest, 'PUT', '/cloudinit')) && (
                    <Button refusal={lacksOn(guest, 'PUT ~/cloudinit')} onClick={regenerate}>
                        {t('regenerate')}
                    </Button>
                )}
            </div>
        </GuestSettings>
    );
}

export default function GuestCloudInit({ guest }: GuestProps) {
    return (
        <Loaded from={useGuestConfig(guest)}>
            {(config) => <CloudInit guest={guest} config={config} />}
        </Loaded>
    );
}
