// The guests of a user who owns a few, as cards.
import { busyGuests } from '../../app/busy-guests';
import { guestMenu, refusalFor } from '../../app/guest-actions';
import { go } from '../../app/router';
import { withSite } from '../../app/site';
import { findResource, listedGuests, siteReader } from '../../app/sites';
import { sortResources } from '../../core/filter';
import type { Desktop } from '../../core/fleet';
import { addressesOf, FEW_GUESTS, placeOf, stateOf, type Guest } from '../../core/resource';
import { Button } from '../../ui/button';
import { GuestIcons, GuestMarks } from '../../ui/guest-marks';
import { Menu } from '../../ui/menu';
import { NewGuestLink } from '../../ui/new-guest-link';
import { Empty, Facts, Tags } from '../../ui/parts';
import { CpuMeter, GuestMemory } from '../../ui/usage';
import { t as common } from '../../texts/common';
import { formatBytes, formatDuration } from '../../words/format';
import { t as list } from '../../texts/guests';
import { t } from '../../texts/home';

function CardButtons({ guest }: { guest: Guest }) {
    const [power] = guestMenu([guest], ['start', 'resume', 'shutdown']);
    const named = (label: string) => `${label}: ${guest.name}`;
    return (
        <div class="row">
            {power && (
                <Button
                    icon={power.icon}
                    kind={power.name === 'shutdown' ? undefined : 'main'}
                    label={named(power.label)}
                    busy={busyGuests.value.has(guest.id)}
                    refusal={power.refusal}
                    onClick={power.run}
                >
                    {power.label}
                </Button>
            )}
            {!guest.template && (
                <Button
                    icon="terminal"
                    kind={power?.name === 'shutdown' ? 'main' : undefined}
                    label={named(common('console'))}
                    refusal={refusalFor(guest, 'POST ~/vncproxy')}
                    onClick={() => go(`${placeOf(guest)}/console`)}
                >
                    {common('console')}
                </Button>
            )}
            <span class="grow" />
            <Menu label={named(common('actions'))} items={() => guestMenu([guest])} />
        </div>
    );
}

function GuestCard({ id }: { id: string }) {
    const guest = findResource(id) as Guest | undefined;
    if (!guest) return null;
    const runs = stateOf(guest) === 'running';
    const state = [
        list(guest.type),
        withSite(guest.vmid, guest.site),
        common.known(stateOf(guest)),
        runs && formatDuration(guest.uptime),
        siteReader.value?.describeAbsence(guest.site),
    ];
    return (
        <section class="card guest-card">
            <header>
                <h2>
                    <a class="name" href={placeOf(guest)}>
                        <GuestIcons guest={guest} />
                        <span class="ellipsis">{guest.name}</span>
                    </a>
                </h2>
                <GuestMarks guest={guest} />
            </header>
            <p class="muted">
                {state.filter(Boolean).join(' · ')} <Tags tags={guest.tags} />
            </p>
            <Facts
                facts={[
                    [
                        common('cpu'),
                        runs ? <CpuMeter resource={guest} /> : t('cores', { count: guest.maxcpu }),
                    ],
                    [common('memory'), runs ? <GuestMemory guest={guest} /> : formatBytes(guest.maxmem)],
                    [list('disk'), guest.maxdisk > 0 && formatBytes(guest.maxdisk)],
                    [list('address'), addressesOf(guest)[0]],
                ]}
            />
            <CardButtons guest={guest} />
        </section>
    );
}

/** Leaves out the desktops, which have cards of their own. */
export function OwnGuests({ desktops }: { desktops: Desktop[] }) {
    const listed = listedGuests().filter(
        ({ site, vmid }) => site || !desktops.some((one) => one.vmid === vmid),
    );
    if (!listed.length && desktops.length) return null;
    const byName = sortResources(listed, 'name');
    const guests = [
        ...byName.filter(({ template }) => !template),
        ...byName.filter(({ template }) => template),
    ];
    if (!guests.length) {
        return (
            <Empty title={t('noGuests')} text={t('noGuestsHint')}>
                <NewGuestLink />
            </Empty>
        );
    }
    return (
        <div class="page">
            <div class="guest-cards">
                {guests.slice(0, FEW_GUESTS).map(({ id }) => (
                    <GuestCard key={id} id={id} />
                ))}
            </div>
            {guests.length > FEW_GUESTS && <a href="/guests">{t('allGuests', { count: guests.length })}</a>}
        </div>
    );
}
