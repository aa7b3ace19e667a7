// The switches that decide whether the firewall filters: of the cluster, of a scope and of an interface.
import { requestGuest } from '../../app/guest-calls';
import { withFirewall } from '../../core/network/firewall';
import type { PendingRow } from '../../core/guest/guest-config';
import type { Guest } from '../../core/resource';
import type { Values } from '../../core/schema';
import { runChange } from '../../forms/data';
import { confirm } from '../../ui/dialog';
import { notify } from '../../ui/notices';
import { t } from '../../texts/firewall';
import { change } from './firewall-guard';
import { CLUSTER, guestScope, lacksIn, type Scope } from './firewall-scope';

export interface Switch {
    /** Such as "the cluster". */
    owner: string;
    label: string;
    on: boolean;
    refusal?: string;
    flip: () => void;
}

function makeSwitch(
    owner: string,
    on: boolean,
    scope: Scope,
    send: (on: boolean) => Promise<unknown>,
): Switch {
    const label = t('switchOf', { owner });
    const set = (value: boolean) =>
        runChange(`${t(value ? 'turnOn' : 'turnOff')} · ${label}`, send(value), () => void set(!value));
    const flip = async () => {
        const question = {
            title: t(on ? 'clusterOffQuestion' : 'clusterOnQuestion'),
            text: t(on ? 'clusterOffEffect' : 'clusterOnEffect'),
            verb: t(on ? 'turnOff' : 'turnOn'),
        };
        if (scope !== CLUSTER || (await confirm(question))) await set(!on);
    };
    return { owner, label, on, refusal: lacksIn(scope, 'PUT', 'options'), flip };
}

export function allowDhcp(scope: Scope): Promise<unknown> {
    return change(`PUT ${scope.api}/options`, { ...scope.params, dhcp: 1 });
}

/** With `needsDhcp`, turning it on also lets DHCP pass. */
export function scopeSwitch(scope: Scope, on: boolean, needsDhcp = false): Switch {
    return makeSwitch(t(`${scope.kind}Name`), on, scope, (enable) =>
        change(`PUT ${scope.api}/options`, {
            ...scope.params,
            enable,
            dhcp: (enable && needsDhcp) || undefined,
        }),
    );
}

export function interfaceSwitch(guest: Guest, name: string, on: boolean, needsDhcp: boolean): Switch {
    return makeSwitch(t('interfaceName', { name }), on, guestScope(guest), async (value) => {
        const { digest, [name]: setting } = await requestGuest<Values>(guest, 'GET', '/config');
        if (!setting) throw new Error(t('interfaceGone', { name }));
        if (value && needsDhcp) await allowDhcp(guestScope(guest));
        await requestGuest(guest, 'PUT', '/config', { digest, [name]: withFirewall(setting, value) });
        const rows = await requestGuest<PendingRow[]>(guest, 'GET', '/pending');
        if (rows.some((row) => row.key === name && row.pending !== undefined))
            notify(t('waitsForRestart', { name }));
    });
}
