// The second step of a login: a code, a security key or a recovery key.
import { useEffect, useState } from 'preact/hooks';
import { describeError } from '../app/api';
import { askSecurityKey, type KeyOptions } from '../app/security-key';
import { logIn, type Challenge } from '../app/session';
import { Button } from '../ui/button';
import { Failure } from '../ui/parts';
import { t as common } from '../texts/common';
import { t } from '../texts/factors';

const KINDS = ['webauthn', 'totp', 'recovery'] as const;

interface Offers {
    webauthn?: KeyOptions;
    totp?: boolean;
    recovery?: number[];
}

export default function SecondFactor({
    challenge,
    onCancel,
}: {
    challenge: Challenge;
    onCancel: () => void;
}) {
    const offers: Offers = JSON.parse(
        decodeURIComponent(challenge.ticket.split(':')[1].replace('!tfa!', '')),
    );
    const kinds = KINDS.filter((name) => offers[name]);
    const [kind, setKind] = useState(kinds[0] ?? 'totp');
    const [error, setError] = useState('');
    const [busy, setBusy] = useState(false);
    useEffect(
        () => document.querySelector<HTMLElement>('.login :is([name=code], [type=submit])')?.focus(),
        [kind],
    );
    const submit = async (event: Event) => {
        event.preventDefault();
        const typed = String(new FormData(event.currentTarget as HTMLFormElement).get('code')).replace(
            /\s/g,
            '',
        );
        setBusy(true);
        setError('');
        try {
            const answer =
                kind === 'webauthn' && offers.webauthn ? await askSecurityKey(offers.webauthn) : typed;
            await logIn({
                username: challenge.username,
                'tfa-challenge': challenge.ticket,
                password: `${kind}:${answer}`,
            });
        } catch (failure) {
            setError(describeError(failure));
            setBusy(false);
        }
    };
    return (
        <form class="stack" onSubmit={submit}>
            <h1>{t('secondFactor')}</h1>
            <p class="muted">{challenge.username}</p>
            {error && <Failure error={error} />}
            {kind !== 'webauthn' && (
                <label class="field" key={kind}>
                    {t(`${kind}Input`)}
                    <input
                        name="code"
                        required
                        autocomplete="one-time-code"
                        autocapitalize="none"
                        inputMode={kind === 'totp' ? 'numeric' : 'text'}
                    />
                </label>
            )}
            {kind === 'recovery' && (
                <p class="muted">{t('keysLeft', { count: offers.recovery?.length ?? 0 })}</p>
            )}
            <Button kind="main" submit busy={busy}>
                {t(kind === 'webauthn' ? 'webauthnUse' : 'confirm')}
            </Button>
            {kinds
                .filter((other) => other !== kind)
                .map((other) => (
                    <Button kind="bare" onClick={() => setKind(other)}>
                        {t(`${other}Use`)}
                    </Button>
                ))}
            <Button kind="bare" onClick={onCancel}>
                {common('cancel')}
            </Button>
        </form>
    );
}
