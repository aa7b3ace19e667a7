// Calls the guest agent of a VM. Every method of the API below agent/ appears here.
import { requestGuest } from '../../app/guest-calls';
import { go, query, setQuery } from '../../app/router';
import type { Guest } from '../../core/resource';
import type { Values } from '../../core/schema';
import { Answer } from '../../forms/answer';
import type { Row } from '../../forms/data';
import { Form } from '../../forms/form';
import { Input } from '../../forms/input';
import { helpOf, schemaOf } from '../../forms/schema';
import methods from '../../gen/methods.json';
import { Card } from '../../ui/parts';
import { t } from '../../texts/guest';
import { addressOf } from './guest-config';
import type { GuestProps } from './guest-tabs';
import { ToolTabs } from './guest-tools';

const EXEC_POLLS = 30;
const commands = new Map(
    methods
        .filter((method) => method.includes('/qemu/{vmid}/agent/'))
        .map((method) => [method.replace(/.*\//, ''), method]),
);

function describeCommand([value, method]: [string, string]) {
    const summary = helpOf({ type: 'string', help: schemaOf(method).summary });
    return { value, label: summary.replace(/\.$/, ''), detail: value };
}

/** Runs a program and waits a while for its end. If it runs longer, the answer has the pid for exec-status. */
async function execute(guest: Guest, params: Values): Promise<Row> {
    const command = params.command?.trimEnd().split('\n');
    const { pid } = await requestGuest<{ pid: number }>(guest, 'POST', '/agent/exec', { ...params, command });
    for (let poll = 0; poll < EXEC_POLLS; poll++) {
        await new Promise((resolve) => setTimeout(resolve, 500));
        const status = await requestGuest<Row>(guest, 'GET', '/agent/exec-status', { pid });
        if (status.exited) return status;
    }
    return { pid, exited: 0 };
}

export default function GuestAgent({ guest }: GuestProps) {
    const wanted = query.value.get('command') ?? '';
    const name = commands.has(wanted) ? wanted : 'get-osinfo';
    const method = commands.get(name)!;
    return (
        <>
            <ToolTabs guest={guest} current="agent" />
            <div class="page">
                <Card title={t('agent')}>
                    <div class="stack">
                        <div class="narrow-form">
                            <Input
                                name="agent-command"
                                label={t('request')}
                                field={{ type: 'string', required: true }}
                                choices={[...commands].map(describeCommand)}
                                value={name}
                                onChange={(command) => setQuery({ command })}
                            />
                        </div>
                        <Form
                            key={method}
                            title={name}
                            verb={t('run')}
                            method={method}
                            fixed={addressOf(guest)}
                            send={name === 'exec' ? (params) => execute(guest, params) : undefined}
                            result={(data) => (
                                <div class="user-text">
                                    <Answer data={(data as Row | null)?.result ?? data} />
                                </div>
                            )}
                            onClose={() => go(`/guest/${guest.vmid}`)}
                        />
                    </div>
                </Card>
            </div>
        </>
    );
}
