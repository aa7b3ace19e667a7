// The forms that add a second factor.
import { call, session } from '../../app/api';
import { lacks } from '../../app/rights';
import { askSecurityKey } from '../../app/security-key';
import { useLoad } from '../../app/use-api';
import type { Values } from '../../core/schema';
import { Secret } from '../../forms/answer';
import { runChange, useFresh } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel } from '../../forms/panel';
import { Parameter } from '../../forms/parameter';
import { Note } from '../../ui/note';
import { Facts, Loaded } from '../../ui/parts';
import { QrCode } from '../../ui/qr-code';
import { t as common } from '../../texts/common';
import { factorInputs, t } from '../../texts/factors';

const ADD = 'POST /access/tfa/{userid}';

export interface FactorFormProps {
    userid: string;
    /** ["password"], or nothing for a caller who has none to give. */
    confirmation: string[];
}

/** Returns the inputs with which the caller confirms a change of factors. */
export function useConfirmation(): string[] {
    const caller = session.value?.username ?? '';
    const realms = useLoad('realms', () => call('GET /access/domains', {})).data ?? [];
    const isOpenid = realms.some(({ realm, type }) => type === 'openid' && caller.endsWith(`@${realm}`));
    return caller === 'root@pam' || isOpenid ? [] : ['password'];
}

function TotpForm({ userid, confirmation }: FactorFormProps) {
    const offer = useLoad(userid, () => call(ADD, { userid, type: 'totp' }));
    const totp = offer.data?.challenge ?? '';
    const secret = (uri: string) => new URL(uri).searchParams.get('secret')?.replace(/.{4}/g, '$& ');
    return (
        <FormPanel
            title={t('totp')}
            verb={common('add')}
            method={ADD}
            fixed={{ userid, type: 'totp' }}
            only={['value', 'description', ...confirmation]}
            toRequest={(values) => ({ ...values, totp, value: (values.value ?? '').replace(/\s/g, '') })}
            controls={{
                value: (input) => <Parameter {...input} field={{ ...input.field, secret: false }} />,
            }}
            notes={(values) => [!values.value && { text: t('typeCode'), tone: 'info', blocks: true }]}
            {...factorInputs()}
            onClose={closePanel}
        >
            <p>{t('scan')}</p>
            <Loaded from={offer}>
                {() => (
                    <>
                        <QrCode text={totp} label={t('qrCode')} />
                        <Facts facts={[[t('secret'), <code>{secret(totp)}</code>]]} />
                    </>
                )}
            </Loaded>
        </FormPanel>
    );
}

/** Says why this page cannot register a key. */
function SiteNote({ userid }: { userid: string }) {
    const host = location.hostname;
    const probe = useFresh(
        userid,
        () =>
            call(ADD, { userid, type: 'webauthn' })
                .catch(() => undefined)
                .then((offer) => offer?.challenge ?? ''),
        0,
    );
    const site: string | undefined = probe.data ? JSON.parse(probe.data).publicKey.rp.id : undefined;
    if (/^[\d.]+$|:/.test(host)) return <Note tone="bad" text={t('needsName')} />;
    if (site && !`.${host}`.endsWith(`.${site}`)) return <Note tone="bad" text={t('otherSite', { site })} />;
    if (probe.data !== '') return null;
    const label = t('useSite', { host });
    const run = () => void runChange(label, call('PUT /cluster/options', { webauthn: `id=${host}` }));
    return <Note text={t('noSite')} cure={{ label, run, refusal: lacks('PUT /cluster/options') }} />;
}

function KeyForm({ userid, confirmation }: FactorFormProps) {
    const register = async ({ description, password }: Values) => {
        const { challenge = '' } = await call(ADD, { userid, type: 'webauthn', password });
        const value = await askSecurityKey(JSON.parse(challenge));
        return call(ADD, { userid, type: 'webauthn', challenge, value, description, password });
    };
    return (
        <FormPanel
            title={t('webauthn')}
            verb={t('register')}
            method={ADD}
            fixed={{ userid, type: 'webauthn' }}
            only={['description', ...confirmation]}
            send={register}
            {...factorInputs()}
            onClose={closePanel}
        >
            <p>{t('keyHint')}</p>
            <SiteNote userid={userid} />
        </FormPanel>
    );
}

export function recoveryForm({ userid, confirmation }: FactorFormProps) {
    return {
        verb: t('createKeys'),
        method: ADD,
        fixed: { userid, type: 'recovery' },
        only: confirmation,
        result: (answer: unknown) => <Secret text={(answer as { recovery: string[] }).recovery.join('\n')} />,
        ...factorInputs(),
    };
}

function RecoveryForm(props: FactorFormProps) {
    return (
        <FormPanel title={t('recovery')} {...recoveryForm(props)} onClose={closePanel}>
            <p>{t('recoveryHint')}</p>
        </FormPanel>
    );
}

export const FACTOR_FORMS = { totp: TotpForm, webauthn: KeyForm, recovery: RecoveryForm };
