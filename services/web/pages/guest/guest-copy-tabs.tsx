// The second row of tabs in the snapshots and backups of a guest. A template has them all in the first row.
import { isLimitedAt } from '../../app/sites';
import { SubtabLinks } from '../../forms/subtabs';
import { t as places } from '../../texts/places';
import { t } from '../../texts/snapshots';
import type { GuestProps } from './guest-tabs';

export function CopyTabs({ guest: { vmid, template }, current }: GuestProps & { current: string }) {
    if (template || isLimitedAt()) return null;
    const links = [
        { href: `/guest/${vmid}/snapshots`, title: t('timeline') },
        { href: `/guest/${vmid}/replication`, title: places('replication') },
    ];
    return <SubtabLinks label={t('timeline')} links={links} current={`/guest/${vmid}/${current}`} />;
}
