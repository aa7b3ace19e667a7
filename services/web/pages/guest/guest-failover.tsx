// The side panel that puts a guest with local disks under high availability, or cures one that cannot fail over.
import { useState } from 'preact/hooks';
import { FormPanel } from '../../forms/form';
import { closePanel, Panel } from '../../forms/panel';
import { t } from '../../texts/ha';
import { t as dialogs } from '../../texts/guest-dialogs';
import { Note } from '../../ui/note';
import { Skeleton } from '../../ui/parts';
import type { GuestProps } from './guest-tabs';
import { newResourceForm } from '../ha/ha-forms';
import { REMEDY_INPUTS, sidOf, useRemedies } from '../ha/ha-remedies';

export default function GuestFailover({ guest }: GuestProps) {
    const sid = sidOf(guest);
    const [isManaged] = useState(Boolean(guest.hastate));
    const remedies = useRemedies(sid, isManaged);
    const form = {
        ...newResourceForm(remedies, sid, isManaged ? [sid] : []),
        method: 'POST /cluster/ha/resources',
        fixed: { sid },
        onClose: closePanel,
    };
    const isNeeded = remedies.isNeeded({});
    if (isNeeded === undefined)
        return (
            <Panel title={t('failover')} onClose={closePanel}>
                <Skeleton />
            </Panel>
        );
    if (!isManaged) return <FormPanel {...form} title={dialogs('haOn')} verb={dialogs('haOn')} />;
    if (isNeeded)
        return <FormPanel {...form} title={t('failover')} verb={dialogs('apply')} only={REMEDY_INPUTS} />;
    return (
        <Panel title={t('failover')} onClose={closePanel}>
            <Note
                tone="info"
                text={t('disksAreFine')}
                cure={{ label: t('showDevices'), href: `/guest/${guest.vmid}/hardware` }}
            />
        </Panel>
    );
}
