// The first place: the user's desktops, and then the datacenter or the own guests of a user who sees no nodes.
import './home.css';
import { clusterNotes } from '../../app/cluster-options';
import { isDesktopUser, seesNodes } from '../../app/rights';
import { Markdown } from '../../ui/markdown';
import { Card, Failure } from '../../ui/parts';
import { t } from '../../texts/home';
import Datacenter from '../cluster/datacenter';
import DesktopCards from '../fleet/desktop-cards';
import { useDesktops } from '../fleet/desktop-session';
import { OwnGuests } from './home-guests';

function Cluster() {
    return (
        <>
            <Datacenter />
            {clusterNotes.value && (
                <div class="page cluster-notes">
                    <Card title={t('notes')}>
                        <Markdown text={clusterNotes.value} />
                    </Card>
                </div>
            )}
        </>
    );
}

export default function Home() {
    const { data, error, reload } = useDesktops();
    const desktops = data ?? [];
    return (
        <>
            {isDesktopUser.value && error !== undefined && <Failure error={error} retry={reload} />}
            {desktops.length > 0 && <DesktopCards desktops={desktops} />}
            {seesNodes() ? <Cluster /> : (data || !isDesktopUser.value) && <OwnGuests desktops={desktops} />}
        </>
    );
}
