// The user's settings, password, second factors, API tokens and privileges.
import type { Signal } from '@preact/signals';
import { session } from '../../app/api';
import { permissions } from '../../app/rights';
import { query } from '../../app/router';
import { chosenLanguage, density, idleMinutes, theme } from '../../app/settings';
import { FormPanel } from '../../forms/form';
import { closePanel, openPanel, Split } from '../../forms/panel';
import { Section } from '../../forms/section';
import { Button } from '../../ui/button';
import { Card, Head, Tabs } from '../../ui/parts';
import { formatDuration } from '../../words/format';
import { catalogues } from '../../texts/languages';
import { t } from '../../texts/me';
import { t as placeNames } from '../../texts/places';
import { passwordForm } from './access-password-form';
import { useNewTokenForm } from './access-token-form';
import Factors from './factors';
import type { PlaceProps } from '../places';

function Choice<T extends string | number>(props: {
    name: string;
    label: string;
    value: Signal<T>;
    options: [T, string][];
}) {
    const { name, label, value, options } = props;
    return (
        <label class="field">
            {label}
            <select
                name={name}
                value={value.value}
                onChange={(event) => (value.value = options[event.currentTarget.selectedIndex][0])}
            >
                {options.map(([option, text]) => (
                    <option value={option}>{text}</option>
                ))}
            </select>
        </label>
    );
}

function Preferences({ userid }: { userid: string }) {
    const limits = [5, 15, 30, 60].map((minutes): [number, string] => [
        minutes,
        formatDuration(minutes * 60),
    ]);
    const panel = query.value.get('action') === 'password' && (
        <FormPanel title={t('changePassword')} {...passwordForm(userid)} onClose={closePanel} />
    );
    return (
        <Split panel={panel}>
            <div class="page">
                <Card title={t('thisBrowser')}>
                    <div class="form-inputs">
                        <Choice
                            name="language"
                            label={t('language')}
                            value={chosenLanguage}
                            options={Object.entries(catalogues).map(([code, { name }]) => [code, name])}
                        />
                        <Choice
                            name="theme"
                            label={t('theme')}
                            value={theme}
                            options={[
                                ['auto', t('auto')],
                                ['light', t('light')],
                                ['dark', t('dark')],
                            ]}
                        />
                        <Choice
                            name="density"
                            label={t('density')}
                            value={density}
                            options={[
                                ['compact', t('compact')],
                                ['roomy', t('roomy')],
                            ]}
                        />
                        <Choice
                            name="idle"
                            label={t('idleLimit')}
                            value={idleMinutes}
                            options={[[0, t('never')], ...limits]}
                        />
                    </div>
                </Card>
                <Card title={t('password')}>
                    <Button icon="lock" onClick={() => openPanel({ action: 'password' })}>
                        {t('changePassword')}
                    </Button>
                </Card>
            </div>
        </Split>
    );
}

function Tokens({ userid }: { userid: string }) {
    const newToken = useNewTokenForm(userid);
    return (
        <Section
            thing="token"
            title={t('tokens')}
            api="/access/users/{userid}/token"
            id="tokenid"
            params={{ userid }}
            columns={['tokenid', 'comment', 'expire', 'privsep']}
            first={['tokenid', 'comment', 'privsep']}
            empty={t('tokensHint')}
            add={newToken}
            edit={() => ({ hide: ['regenerate'] })}
            remove={() => ({ text: t('tokenLoss') })}
        />
    );
}

function Privileges() {
    const held = Object.entries(permissions.value ?? {}).sort();
    return (
        <div class="page">
            <Card>
                {held.length === 0 && <p class="muted">{t('noPrivileges')}</p>}
                <div class="stack">
                    {held.map(([path, privileges]) => (
                        <div key={path}>
                            <h2>{path}</h2>
                            <p class="muted">{Object.keys(privileges).sort().join(', ')}</p>
                        </div>
                    ))}
                </div>
            </Card>
        </div>
    );
}

export default function Me({ params: { tab = 'settings' } }: PlaceProps) {
    const userid = session.value?.username ?? '';
    const names = ['settings', 'factors', 'tokens', 'privileges'] as const;
    const tabs = names.map((name) => ({ href: `/me/${name}`, label: t(name), current: name === tab }));
    const views = { settings: Preferences, factors: Factors, tokens: Tokens, privileges: Privileges };
    const View = views[names.find((name) => name === tab) ?? 'settings'];
    return (
        <>
            <Head title={placeNames('me')} detail={userid} />
            <Tabs label={placeNames('me')} tabs={tabs} />
            <View userid={userid} />
        </>
    );
}
