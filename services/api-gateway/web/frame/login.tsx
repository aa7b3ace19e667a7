// The login form.
import { useEffect, useState } from 'preact/hooks';
import { ApiError, describeError, request } from '../app/api';
import { consentText, readLoginOptions } from '../app/cluster-options';
import { logIn } from '../app/session';
import { language, stored } from '../app/settings';
import { MANUAL } from '../core/help';
import { Button } from '../ui/button';
import { Logo } from '../ui/icon';
import { Failure } from '../ui/parts';
import { t } from '../words/frame';

interface Realm {
    realm: string;
    comment?: string;
}

const lastRealm = stored('realm', 'pve');

export function switchLanguage(): void {
    language.value = language.value === 'en' ? 'ko' : 'en';
}

function RealmField() {
    const [realms, setRealms] = useState<Realm[]>([{ realm: 'pam' }, { realm: 'pve' }]);
    useEffect(() => {
        request<Realm[]>('GET /access/domains').then(setRealms, () => {}); // the two built-in realms stay
    }, []);
    return (
        <label class="field">
            {t('realm')}
            <select
                value={lastRealm.value}
                onChange={(event) => (lastRealm.value = event.currentTarget.value)}
            >
                {realms.map(({ realm, comment }) => (
                    <option value={realm}>{comment ? `${realm}: ${comment}` : realm}</option>
                ))}
            </select>
        </label>
    );
}

function Consent() {
    useEffect(() => void readLoginOptions(), []);
    if (!consentText.value) return null;
    return (
        <>
            <div class="consent" role="group" aria-label={t('consent')} tabIndex={0}>
                {consentText.value}
            </div>
            <label class="check">
                <input type="checkbox" name="consent" required />
                {t('agree')}
            </label>
        </>
    );
}

/** `previousUser` is the user whose session has ended while the page was open. */
export function Login({ previousUser }: { previousUser?: string }) {
    const [error, setError] = useState('');
    const [busy, setBusy] = useState(false);
    useEffect(() => document.getElementsByName(previousUser ? 'password' : 'username')[0].focus(), []);
    const submit = async (event: Event) => {
        event.preventDefault();
        const form = new FormData(event.currentTarget as HTMLFormElement);
        const name = String(form.get('username')).trim();
        setBusy(true);
        setError('');
        try {
            await logIn(
                name.includes('@') ? name : `${name}@${lastRealm.value}`,
                String(form.get('password')),
            );
        } catch (failure) {
            const refused = failure instanceof ApiError && failure.status === 401;
            setError(refused ? t('loginFailed') : describeError(failure));
            setBusy(false);
        }
    };
    return (
        <main class="login">
            <form class="stack" onSubmit={submit}>
                <h1>
                    <Logo />
                    {t('welcome')}
                </h1>
                {previousUser && <p class="muted">{t('sessionEnded')}</p>}
                {error && <Failure error={error} />}
                <label class="field">
                    {t('username')}
                    <input
                        name="username"
                        required
                        autocomplete="username"
                        autocapitalize="none"
                        defaultValue={previousUser}
                    />
                </label>
                <label class="field">
                    {t('password')}
                    <input name="password" type="password" required autocomplete="current-password" />
                </label>
                <RealmField />
                <Consent />
                <Button kind="main" submit busy={busy}>
                    {t('logIn')}
                </Button>
                <Button kind="bare" onClick={switchLanguage}>
                    {t('otherLanguage')}
                </Button>
                <a class="btn bare" href={MANUAL} target="_blank">
                    {t('manual')}
                </a>
            </form>
        </main>
    );
}
