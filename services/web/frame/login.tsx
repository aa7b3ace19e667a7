// The login form.
import { useEffect, useState } from 'preact/hooks';
import { describeError, failedFor, request } from '../app/api';
import { consentText, readLoginOptions } from '../app/cluster-options';
import { query } from '../app/router';
import { logIn, OPENID_VISIT, type Challenge } from '../app/session';
import { chosenLanguage, stored } from '../app/settings';
import { MANUAL } from '../core/help';
import { withRealm } from '../core/login';
import { LOCAL } from '../core/site';
import { Button } from '../ui/button';
import { Logo } from '../ui/icon';
import { lazy } from '../ui/lazy';
import { Failure } from '../ui/parts';
import { t } from '../texts/frame';
import { catalogues } from '../texts/languages';
import { language } from '../words/words';

interface Realm {
    realm: string;
    type?: string;
    comment?: string;
    default?: number;
}

const lastRealm = stored('realm', '');
const SecondFactor = lazy(() => import('./login-factor'));

export function otherLanguages(): { label: string; run: () => void }[] {
    return Object.entries(catalogues)
        .filter(([code]) => code !== language.value)
        .map(([code, { name }]) => ({ label: name, run: () => (chosenLanguage.value = code) }));
}

function RealmField({ realms, chosen }: { realms: Realm[]; chosen: string }) {
    return (
        <label class="field">
            {t('realm')}
            <select
                name="realm"
                value={chosen}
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

function Credentials({ previousUser }: { previousUser?: string }) {
    useEffect(() => document.getElementsByName(previousUser ? 'password' : 'username')[0].focus(), []);
    return (
        <>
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
        </>
    );
}

/** The server names a cause only after a right password. */
function describeFailure(failure: unknown): string {
    return failedFor(failure, 'wrong-password') ? t('loginFailed') : describeError(failure);
}

/** `previousUser` is the user whose session has ended while the page was open. */
export function Login({ previousUser }: { previousUser?: string }) {
    const [realms, setRealms] = useState<Realm[]>([{ realm: 'pam' }, { realm: 'pve' }]);
    const [challenge, setChallenge] = useState<Challenge>();
    const [error, setError] = useState('');
    const [busy, setBusy] = useState(false);
    const { realm = 'pve', type } =
        realms.find((one) => one.realm === lastRealm.value) ?? realms.find((one) => one.default) ?? {};
    const attempt = async (step: Promise<Challenge | void>) => {
        setBusy(true);
        setError('');
        await step.then(
            (next) => setChallenge(next ?? undefined),
            (failure) => setError(describeFailure(failure)),
        );
        setBusy(false);
    };
    useEffect(() => {
        request<Realm[]>('GET /access/domains', {}, { site: LOCAL }).then(setRealms, () => {}); // the two built-in realms stay
        if (query.peek().has('state') && sessionStorage.getItem(OPENID_VISIT))
            void attempt(import('../app/openid').then((openid) => openid.returnFromProvider()));
    }, []);
    const submit = (event: Event) => {
        event.preventDefault();
        if (type === 'openid')
            return attempt(import('../app/openid').then((openid) => openid.leaveForProvider(realm)));
        const form = new FormData(event.currentTarget as HTMLFormElement);
        const name = String(form.get('username')).trim();
        const username = withRealm(
            name,
            realm,
            realms.map((one) => one.realm),
        );
        return attempt(logIn({ username, password: String(form.get('password')) }));
    };
    if (challenge) {
        return (
            <main class="login">
                <SecondFactor challenge={challenge} onCancel={() => setChallenge(undefined)} />
            </main>
        );
    }
    return (
        <main class="login">
            <form class="stack" onSubmit={submit}>
                <h1>
                    <Logo />
                    {t('welcome')}
                </h1>
                {previousUser && <p class="muted">{t('sessionEnded')}</p>}
                {error && <Failure error={error} />}
                {type !== 'openid' && <Credentials previousUser={previousUser} />}
                <RealmField realms={realms} chosen={realm} />
                <Consent />
                <Button kind="main" submit busy={busy}>
                    {t('logIn')}
                </Button>
                {otherLanguages().map(({ label, run }) => (
                    <Button key={label} kind="bare" onClick={run}>
                        {label}
                    </Button>
                ))}
                <a class="btn bare" href={MANUAL} target="_blank">
                    {t('manual')}
                </a>
            </form>
        </main>
    );
}
