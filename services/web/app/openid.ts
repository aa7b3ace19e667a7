// Leaves the page for an OpenID provider, and completes the login after the return.
import { LOCAL, splitAddress } from '../core/site';
import { t } from '../texts/factors';
import { call } from './api';
import { go, query } from './router';
import { logIn, OPENID_VISIT, type Challenge } from './session';

export async function leaveForProvider(realm: string): Promise<void> {
    const url = String(
        await call('POST /access/openid/auth-url', { realm, 'redirect-url': location.origin }),
    );
    const state = new URL(url).searchParams.get('state');
    sessionStorage.setItem(
        OPENID_VISIT,
        JSON.stringify({ state, from: location.pathname + location.search }),
    );
    location.assign(url);
}

/** Accepts only the state that this tab has sent, so that a link cannot log the user into another account. */
export async function returnFromProvider(): Promise<Challenge | undefined> {
    const { state, from = '/' } = JSON.parse(sessionStorage.getItem(OPENID_VISIT) ?? '{}');
    const answer = query.peek();
    const code = answer.get('code');
    sessionStorage.removeItem(OPENID_VISIT);
    // The way to another site loads the page anew, so it must wait for the login.
    const leaves = splitAddress(from, LOCAL)[0] !== LOCAL;
    go(leaves ? '/' : from, { replace: true });
    if (answer.get('state') !== state) throw new Error(t('otherLogin'));
    if (!code)
        throw new Error(
            t('providerRefused', { why: answer.get('error_description') ?? answer.get('error') ?? '' }),
        );
    const challenge = await logIn(
        { code, state, 'redirect-url': location.origin },
        'POST /access/openid/login',
    );
    if (leaves && !challenge) go(from, { replace: true });
    return challenge;
}
