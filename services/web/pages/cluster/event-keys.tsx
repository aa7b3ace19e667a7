// The keys that may subscribe to events over ZeroMQ.
import { toText } from '../../core/schema';
import { formatValue } from '../../forms/answer';
import { Section } from '../../forms/section';
import { t } from '../../texts/event-keys';
import { SettingsTabs } from './settings-tabs';

function showKeys(answer: unknown) {
    return (
        <>
            <p>{t('save')}</p>
            <textarea readOnly rows={8} aria-label={t('title')} value={JSON.stringify(answer, null, 1)} />
        </>
    );
}

function KeyList() {
    return (
        <Section
            thing="eventKey"
            title={t('title')}
            api="/cluster/events/keys"
            id="name"
            columns={[
                'name',
                { title: t('user'), cell: (row) => toText(row.user) },
                { title: t('created'), cell: (row) => formatValue('ctime', row.created), minor: true },
            ]}
            first={['name', 'public-key']}
            empty={t('empty')}
            add={{ result: showKeys, labels: { 'public-key': t('publicKey') } }}
            remove={() => ({ lost: [t('lost')] })}
        />
    );
}

export default function EventKeys() {
    return (
        <>
            <SettingsTabs current="/access/event-keys" />
            <KeyList />
        </>
    );
}
