// The link from a place to its section of the manual. It opens another tab, so that a form keeps its input.
import { findGuest } from '../app/resources';
import { path, query } from '../app/router';
import { helpAddress } from '../core/help';
import table from '../places/help.json';
import { t } from '../texts/common';
import { Icon } from './icon';

export function HelpLink() {
    const panel = query.value.get('action');
    const address = helpAddress(table, path.value, panel, ({ vmid }) => findGuest(vmid)?.type === 'lxc');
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
