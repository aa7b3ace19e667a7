// All places and nodes. On a phone, this list replaces the tree.
import { resourcesOf } from '../../app/resources';
import { seesNodes } from '../../app/rights';
import { hasSites } from '../../app/sites';
import { compareNames } from '../../core/filter';
import { listedPlaces } from '../../frame/content';
import { Icon } from '../../ui/icon';
import { Card, Head } from '../../ui/parts';
import { ResourceLink } from '../../ui/usage';
import { t } from '../../texts/common';
import { addressOf } from '../places';
import SitesCard from '../site/sites-card';

export default function More() {
    const nodes = resourcesOf('node').sort((a, b) => compareNames(a.name, b.name));
    return (
        <>
            <Head title={t('more')} />
            <div class="page">
                <Card>
                    <div class="stack">
                        {listedPlaces().map((place) => (
                            <a class="name" href={addressOf(place)}>
                                <span class="grow">{place.title!()}</span>
                                <Icon name="right" tone="off" />
                            </a>
                        ))}
                    </div>
                </Card>
                {hasSites.value && <SitesCard />}
                {seesNodes() && (
                    <Card title={t('nodes')}>
                        <div class="stack">
                            {nodes.map((node) => (
                                <ResourceLink resource={node} />
                            ))}
                        </div>
                    </Card>
                )}
            </div>
        </>
    );
}
