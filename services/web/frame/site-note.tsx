// Says above every place of a site that the site is away or unknown.
import { currentSite } from '../app/site';
import { describeAbsence } from '../app/site-reader';
import { findSite, siteReader } from '../app/sites';
import { t } from '../texts/site-state';
import { Note } from '../ui/note';

export default function SiteNote() {
    const isUnknown = siteReader.value && !findSite(currentSite);
    const absence = describeAbsence(currentSite);
    if (!isUnknown && !absence) return null;
    const text = absence ? `${absence} ${t('lastState')}` : t('unknown', { site: currentSite });
    return (
        <div class="place-note" role="status">
            <Note tone="bad" text={text} cure={{ label: t('allSites'), href: '/sites' }} />
        </div>
    );
}
