// The side panel that updates an application. openPanel({ action: 'update' }) opens it.
import { FormPanel } from '../../forms/form';
import { closePanel } from '../../forms/panel';
import { t } from '../../texts/application';
import { addressOf, methodOf } from './guest-config';
import type { GuestProps } from './guest-tabs';

export default function GuestUpdate({ guest }: GuestProps) {
    return (
        <FormPanel
            title={t('update')}
            verb={t('update')}
            method={methodOf(guest, 'POST', '/update')}
            fixed={addressOf(guest)}
            first={['image']}
            only={['image', 'ready-port', 'ready-after', 'ready-timeout']}
            labels={{ image: t('newImage'), 'ready-port': t('readyPort') }}
            help={{ image: '' }}
            effective={{ image: t('sameTag') }}
            preview={() => <p>{t('updateHelp')}</p>}
            wait
            onClose={closePanel}
        />
    );
}
