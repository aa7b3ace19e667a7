// One card for each desktop pool that the user may use.
import '../home/home.css';
import { isTaken, titleOf, type Desktop } from '../../core/fleet';
import { t } from '../../texts/desktops';
import { Button } from '../../ui/button';
import { Icon } from '../../ui/icon';
import { Menu, type MenuItem } from '../../ui/menu';
import { Failure } from '../../ui/parts';
import { useSession } from './desktop-session';
import { State } from './fleet-parts';

function DesktopCard({ desktop }: { desktop: Desktop }) {
    const { busy, error, connect, giveBack } = useSession(desktop);
    const { status, mode, comment, type } = desktop;
    const named = (label: string) => `${label}: ${titleOf(desktop)}`;
    const refusal = status === 'full' || status === 'unavailable' ? t(status) : undefined;
    const ways = (): MenuItem[] =>
        (['browser', 'spice', 'rdp'] as const)
            .filter((way) => way !== 'spice' || type !== 'lxc')
            .map((way) => ({
                icon: way === 'browser' ? 'window' : 'template',
                label: t(way),
                refusal,
                run: () => connect(way),
            }));
    return (
        <section class="card guest-card desktop-card">
            <h2 class="name">
                <Icon name="qemu" />
                {titleOf(desktop)}
            </h2>
            {comment && <p>{comment}</p>}
            <p class="muted">{t(mode === 'personal' ? 'personal' : 'fresh')}</p>
            <div role="status">
                <State status={status} detail={busy ? t('opensSoon') : refusal} />
            </div>
            {error !== undefined && <Failure error={error} />}
            <div class="row">
                <Button
                    kind="main"
                    icon="play"
                    label={named(t('connect'))}
                    {...{ busy, refusal }}
                    onClick={() => connect()}
                >
                    {t('connect')}
                </Button>
                {isTaken(desktop) && !(mode === 'personal' && status === 'stopped') && (
                    <Button icon="undo" label={named(t('giveBack'))} onClick={giveBack}>
                        {t('giveBack')}
                    </Button>
                )}
                <span class="grow" />
                {!busy && <Menu label={named(t('moreWays'))} items={ways} />}
            </div>
        </section>
    );
}

export default function DesktopCards({ desktops }: { desktops: Desktop[] }) {
    return (
        <div class="page">
            <div class="guest-cards">
                {desktops.map((desktop) => (
                    <DesktopCard key={desktop.fleet} desktop={desktop} />
                ))}
            </div>
        </div>
    );
}
