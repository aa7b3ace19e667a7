// The ports of its node that lead to a guest, and whether each is open.
import { request } from '../../app/api';
import { query } from '../../app/router';
import type { Values } from '../../core/schema';
import { useFresh } from '../../forms/data';
import { Form } from '../../forms/form';
import { closePanel, openPanel } from '../../forms/panel';
import { labelOf } from '../../forms/schema';
import { Button } from '../../ui/button';
import { Card, Facts, Loaded } from '../../ui/parts';
import { t } from '../../texts/guest-ports';
import { addressOf, configForm, settingRefusal } from './guest-config';
import type { GuestProps } from './guest-tabs';

type Props = GuestProps & { values: Values };
type Port = { publish: string; state: string; address?: string };

/** A lease causes no event. */
const POLL_MS = 5000;

function State({ port: { state, address = '' } }: { port: Port }) {
    if (state === 'open') return <span>{t('open', { address })}</span>;
    return <span class={state === 'stopped' ? 'muted' : 'warn'}>{t.known(state)}</span>;
}

function States({ guest, values }: Props) {
    const read = () => request<Port[]>('GET /nodes/{node}/published-ports', addressOf(guest));
    return (
        <Loaded from={useFresh(`${guest.id} ${guest.node} ${guest.status} ${values.publish}`, read, POLL_MS)}>
            {(ports) => <Facts facts={ports.map((port) => [port.publish, <State port={port} />])} />}
        </Loaded>
    );
}

export function GuestPorts({ guest, values }: Props) {
    const title = labelOf('publish');
    if (guest.template) return null;
    if (query.value.get('edit') === 'publish') {
        return (
            <Card title={title}>
                <Form
                    {...configForm(guest)}
                    title={title}
                    only={['publish']}
                    current={values}
                    onClose={closePanel}
                />
            </Card>
        );
    }
    const refusal = settingRefusal(guest, 'publish');
    const edit = (
        <Button
            kind="bare"
            icon="edit"
            label={t('edit')}
            refusal={refusal}
            onClick={() => openPanel({ edit: 'publish' })}
        />
    );
    return (
        <Card title={title} action={edit}>
            {values.publish ? <States guest={guest} values={values} /> : <p class="muted">{t('none')}</p>}
        </Card>
    );
}
