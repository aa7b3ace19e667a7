// The user's desktop in one pool: its console, or its card while it does not run.
import { useEffect } from 'preact/hooks';
import { closeConsole } from '../../app/consoles';
import { findGuest } from '../../app/resources';
import { go } from '../../app/router';
import { titleOf, type Desktop } from '../../core/fleet';
import type { Guest } from '../../core/resource';
import { t as common } from '../../texts/common';
import { t } from '../../texts/desktops';
import { t as frame } from '../../texts/frame';
import { Button } from '../../ui/button';
import { Empty, Head, Loaded } from '../../ui/parts';
import { ConsolePlace } from '../guest/console-place';
import DesktopCards from './desktop-cards';
import { useDesktops, useSession } from './desktop-session';
import type { PlaceProps } from '../places';

/** The console ends with the place, because the next desktop may get the same id. */
function Screen({ guest: { node, type, vmid } }: { guest: Guest }) {
    useEffect(() => () => closeConsole(`/guest/${vmid}/console`), [vmid]);
    return <ConsolePlace node={node} type={type} vmid={vmid} />;
}

function GiveBack({ desktop }: { desktop: Desktop }) {
    const { giveBack } = useSession(desktop);
    return (
        <Button icon="undo" onClick={async () => (await giveBack()) && go('/')}>
            {t('giveBack')}
        </Button>
    );
}

export default function DesktopPlace({ params: { fleet } }: PlaceProps) {
    const loading = useDesktops();
    const desktop = loading.data?.find((one) => one.fleet === fleet);
    const guest = desktop?.vmid && desktop.status !== 'stopped' ? findGuest(desktop.vmid) : undefined;
    const content = () => {
        if (!desktop) return <Empty title={common('notFound')} />;
        return guest ? <Screen guest={guest} /> : <DesktopCards desktops={[desktop]} />;
    };
    return (
        <>
            <div class="desktop-head">
                <Head
                    title={titleOf(desktop ?? { fleet })}
                    detail={
                        <a class="underlined" href="/">
                            {frame('myDesktops')}
                        </a>
                    }
                >
                    {desktop && guest && <GiveBack desktop={desktop} />}
                </Head>
                {guest && desktop?.mode === 'fresh' && <p class="muted">{t('losesFiles')}</p>}
            </div>
            <Loaded from={loading}>{content}</Loaded>
        </>
    );
}
