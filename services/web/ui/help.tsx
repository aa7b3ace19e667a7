// The link from a place to its section of the manual. It opens another tab, so that a form keeps its input.
import { signal } from '@preact/signals';
import { findGuest } from '../app/resources';
import { path, query } from '../app/router';
import { helpAddress, type HelpTable } from '../core/help';
import { t } from '../texts/common';
import { Icon } from './icon';

/** The table is not part of the first load. Until it arrives, the link leads to the front page. */
const table = signal<HelpTable>({});
let loading: Promise<unknown> | undefined;

export function HelpLink() {
    loading ??= import('../pages/help.json').then((file) => (table.value = file.default), console.warn);
    const panel = query.value.get('action');
    const address = helpAddress(
        table.value,
        path.value,
        panel,
        ({ vmid }) => findGuest(vmid)?.type === 'lxc',
    );
    return (
        <a
            class="btn bare help-link"
            href={address}
            target="_blank"
            aria-label={t('helpHere')}
            title={t('helpHere')}
        >
            <Icon name="help" />
            <span class="desktop">{t('help')}</span>
        </a>
    );
}
