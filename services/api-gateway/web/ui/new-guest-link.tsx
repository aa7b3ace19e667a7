// The button of a place that has no guests yet.
import { mayAnywhere } from '../app/rights';
import { t } from '../words/places';

export function NewGuestLink() {
    if (!mayAnywhere('VM.Allocate')) return null;
    return (
        <a class="btn main" href="/create/vm">
            {t('createVm')}
        </a>
    );
}
