// The first place: the datacenter with its notes, or the own guests of a user who sees no nodes.
import './home.css';
import { clusterNotes } from '../app/cluster-options';
import { seesNodes } from '../app/rights';
import { Markdown } from '../ui/markdown';
import { Card } from '../ui/parts';
import { t } from '../texts/home';
import Datacenter from './datacenter';
import { OwnGuests } from './home-guests';

export default function Home() {
    if (!seesNodes()) return <OwnGuests />;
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
