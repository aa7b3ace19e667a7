// The list of plain fleets, and that of desktop pools.
import { may } from '../../app/rights';
import { POLL_MS, titleOf, type Fleet } from '../../core/fleet';
import { fileOf } from '../../core/guest/gallery';
import type { Row } from '../../forms/data';
import { Section, type RowAction } from '../../forms/section';
import { t as common } from '../../texts/common';
import { t } from '../../texts/fleets';
import { t as places } from '../../texts/places';
import type { Column } from '../../ui/parts';
import { newFleetForm, newPoolForm, useStock } from './fleet-forms';
import { GuestLink, State } from './fleet-parts';
import { deletionOf, fleetVerbs } from './fleet-verbs';

export const showReady = ({ ready = 0, wanted = 0 }: Fleet) => t('outOf', { part: ready, all: wanted });
export const showMode = ({ mode = 'fresh' }: Fleet) => t.known(`mode-${mode}`);
export const showSource = ({ template, image = '' }: Fleet) =>
    template ? <GuestLink vmid={template} /> : fileOf(image);

function columns(isPool: boolean): Column<Row>[] {
    const ofPools: Column<Fleet>[] = [
        { title: t('state-in-use'), cell: (row) => row['in-use'], minor: true },
        { title: t('group'), cell: ({ group }) => group, minor: true },
        { title: common('type'), cell: showMode, minor: true },
    ];
    const all: Column<Fleet>[] = [
        { title: common('name'), cell: titleOf },
        {
            title: common('status'),
            cell: ({ status, problem }) => <State status={status} detail={problem} />,
        },
        { title: t(isPool ? 'readySpares' : 'readyMembers'), cell: showReady, minor: true },
        ...(isPool ? ofPools : []),
        { title: t('source'), cell: showSource, minor: true },
        { title: t('version'), cell: ({ version }) => version, minor: true },
    ];
    return all as Column<Row>[];
}

function actions(): RowAction[] {
    return fleetVerbs().map((verb) => ({
        ...verb,
        applies: (row) => may(verb.method, { fleet: row.fleet }) && verb.applies(row as Fleet),
        run: (row) => verb.run(row as Fleet),
    }));
}

export function FleetList({ type }: { type: 'plain' | 'desktop' }) {
    const stock = useStock();
    const isPool = type === 'desktop';
    return (
        <Section
            thing={isPool ? 'desktopPool' : 'fleet'}
            title={places(isPool ? 'desktopPools' : 'fleets')}
            api="/cluster/fleets"
            params={{ type }}
            id="fleet"
            everyMs={POLL_MS}
            columns={columns(isPool)}
            link={({ fleet }) => `/fleets/${fleet}`}
            empty={t(isPool ? 'aboutPools' : 'aboutFleets')}

            add={{ ...(isPool ? newPoolForm : newFleetForm)(stock), fixed: {} }}
            edit={() => false}
            actions={actions()}
            remove={(row) => deletionOf(row as Fleet)}
        />
    );
}

export default function Fleets() {
    return <FleetList type="plain" />;
}
