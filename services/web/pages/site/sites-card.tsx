// The sites with their state, for the summary and for a phone.
import { sites, type Site } from '../../app/sites';
import { atSite } from '../../core/site';
import { t as common } from '../../texts/common';
import { t as places } from '../../texts/places';
import { t } from '../../texts/site-state';
import { Icon, Spinner } from '../../ui/icon';
import { Card, Table, type Column } from '../../ui/parts';
import { formatNumber, formatTime } from '../../words/format';

export function SiteState({ status = '', since }: Site) {
    const icon = status === 'away' ? <Icon name="warning" tone="bad" /> : <Icon name="check" tone="ok" />;
    return (
        <span class="name">
            {status === 'connecting' ? <Spinner /> : icon}
            {status === 'away' && since ? t('since', { time: formatTime(since) }) : t.known(status)}
        </span>
    );
}

export function countGuests({ running = 0, guests = 0 }: Site): string {
    return t('running', { running: formatNumber(running), guests: formatNumber(guests) });
}

export default function SitesCard() {
    const columns: Column<Site>[] = [
        { title: common('name'), cell: ({ site }) => <a href={atSite(site, '/')}>{site}</a> },
        { title: common('status'), cell: SiteState },
        { title: common('nodes'), cell: ({ nodes }) => nodes, minor: true },
        { title: common('guests'), cell: countGuests },
    ];
    return (
        <Card title={places('sites')} action={<a href="/sites">{t('allSites')}</a>}>
            <Table label={places('sites')} columns={columns} rows={sites.value} />
        </Card>
    );
}
