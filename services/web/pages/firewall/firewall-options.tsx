// The firewall options of a scope.
import { isOn, toValues } from '../../core/schema';
import { useFresh, type Row } from '../../forms/data';
import { schemaOf } from '../../forms/schema';
import { Settings } from '../../forms/settings';
import { Loaded } from '../../ui/parts';
import { t as common } from '../../texts/common';
import { t } from '../../texts/firewall';
import { guarded } from './firewall-guard';
import { keyOf, read, type ScopeProps } from './firewall-scope';

const WITHOUT_EFFECT = ['ebtables', 'nftables'];
const COMMON = /^(enable|policy_.*|log_level_.*|log_ratelimit|dhcp|macfilter|ipfilter)$/;

export function Options({ scope }: ScopeProps) {
    const form = guarded(`PUT ${scope.api}/options`);
    const { fields } = schemaOf(form.method);
    const hidden = ['delete', 'digest', ...form.hide, ...WITHOUT_EFFECT, ...Object.keys(scope.params)];
    const names = Object.keys(fields).filter((name) => !hidden.includes(name) && !fields[name].unbuilt);
    const reread = () => read<Row>(scope, 'options');
    // The cluster's switch is a number in the API.
    const extra = { enable: { ...fields.enable, type: 'boolean' as const } };
    return (
        <Loaded from={useFresh(keyOf(scope, 'options'), reread)}>
            {(options) => (
                <Settings
                    title={t('options')}
                    method={form.method}
                    fixed={scope.params}
                    names={names}
                    first={names.filter((name) => COMMON.test(name))}
                    values={toValues(options)}
                    reread={reread}
                    facts={scope.facts}
                    form={() => ({ ...form, extra })}
                    describe={(name, value) =>
                        name === 'enable' && common(isOn(value || fields.enable.default) ? 'yes' : 'no')
                    }
                />
            )}
        </Loaded>
    );
}
