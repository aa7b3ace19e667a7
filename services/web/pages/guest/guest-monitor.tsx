// Sends a command to the QEMU monitor of a VM.
import { go } from '../../app/router';
import { Answer } from '../../forms/answer';
import { Form } from '../../forms/form';
import { Card } from '../../ui/parts';
import { t } from '../../texts/guest';
import { addressOf, methodOf } from './guest-config';
import type { GuestProps } from './guest-tabs';
import { ToolTabs } from './guest-tools';

export default function GuestMonitor({ guest }: GuestProps) {
    return (
        <>
            <ToolTabs guest={guest} current="monitor" />
            <div class="page">
                <Card title={t('monitor')}>
                    <Form
                        title={t('monitor')}
                        verb={t('run')}
                        method={methodOf(guest, 'POST', '/monitor')}
                        fixed={addressOf(guest)}
                        initial={{ command: 'info status' }}
                        result={(data) => <Answer data={data} />}
                        onClose={() => go(`/guest/${guest.vmid}`)}
                    />
                </Card>
            </div>
        </>
    );
}
