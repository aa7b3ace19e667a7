// The card of an application in the summary: its image, its health and its update.
import { requestGuest } from '../../app/guest-calls';
import { lacksOn, may } from '../../app/rights';
import { useLoad } from '../../app/use-api';
import type { Guest } from '../../core/resource';
import { openPanel } from '../../forms/panel';
import { Button } from '../../ui/button';
import { Card, Facts } from '../../ui/parts';
import { t } from '../../texts/application';
import { partsIn } from './guest-describe';
import type { GuestProps } from './guest-tabs';

type Process = { health?: string; restarts?: number; exitcode?: number };
type ImageState = { outdated?: number };

// Registries limit the number of requests, so the page asks once for each image.
const answers = new Map<string, Promise<ImageState>>();

function askRegistry(guest: Guest, oci: string): Promise<ImageState> {
    if (!may('GET /nodes/{node}/query-oci-repo-tags', { node: guest.node })) return Promise.resolve({});
    if (!answers.has(oci)) answers.set(oci, requestGuest<ImageState>(guest, 'GET', '/image'));
    return answers.get(oci)!;
}

function Freshness({ guest, oci }: GuestProps & { oci: string }) {
    const { data, error } = useLoad(oci, () => askRegistry(guest, oci));
    if (data?.outdated) return <span class="warn">{t('outdated')}</span>;
    return <span class="muted">{error ? t('unchecked') : data?.outdated === 0 ? t('newest') : '–'}</span>;
}

export function Application({ guest, oci }: GuestProps & { oci: string }) {
    const { image, digest } = partsIn(guest, 'oci', oci);
    const read = () => requestGuest<Process>(guest, 'GET', '/status/current');
    const { health, restarts, exitcode } = useLoad(guest.id + guest.status, read, 5000).data ?? {};
    const update = (
        <Button
            kind="bare"
            refusal={lacksOn(guest, 'POST ~/update')}
            onClick={() => openPanel({ action: 'update' })}
        >
            {t('update')}
        </Button>
    );
    return (
        <Card title={t('title')} action={!guest.template && update}>
            <Facts
                facts={[
                    [t('image'), <span class="user-text">{image}</span>],
                    [t('digest'), digest?.slice(0, 19)],
                    [t('registry'), <Freshness guest={guest} oci={oci} />],
                    [
                        t('health'),
                        health && <span class={health === 'unhealthy' ? 'warn' : ''}>{t.known(health)}</span>,
                    ],
                    [t('exitCode'), exitcode?.toString()],
                    [t('restarts'), restarts?.toString()],
                ]}
            />
        </Card>
    );
}
