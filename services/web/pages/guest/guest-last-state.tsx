// The summary of a guest whose site is away. Only its row is known.
import { addressesOf, stateOf } from '../../core/resource';
import { t as common } from '../../texts/common';
import { t } from '../../texts/guests';
import { Card, Facts } from '../../ui/parts';
import { CpuMeter, GuestMemory } from '../../ui/usage';
import { formatBytes } from '../../words/format';
import type { GuestProps } from './guest-tabs';

export function LastState({ guest }: GuestProps) {
    const runs = stateOf(guest) === 'running';
    return (
        <div class="page away">
            <Card>
                <Facts
                    facts={[
                        [common('status'), common.known(stateOf(guest))],
                        [common('cpu'), runs && <CpuMeter resource={guest} />],
                        [common('memory'), runs ? <GuestMemory guest={guest} /> : formatBytes(guest.maxmem)],
                        [t('disk'), guest.maxdisk > 0 && formatBytes(guest.maxdisk)],
                        [t('address'), addressesOf(guest).join(', ')],
                        [t('pool'), guest.pool],
                    ]}
                />
            </Card>
        </div>
    );
}
