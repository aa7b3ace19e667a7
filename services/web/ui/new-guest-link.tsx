// The button of a place that has no guests yet.
import { mayCreateGuests } from '../app/rights';
import { t } from '../texts/places';

export function NewGuestLink() {
    if (!mayCreateGuests()) return null;
    return (
        <a class="btn main" href="/create/vm">
            {t('createVm')}
        </a>
    );
}
