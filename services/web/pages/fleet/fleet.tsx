// One fleet or desktop pool: its state, members, permissions and changes.
import { say } from '../../app/messages';
import { lacks } from '../../app/rights';
import { query } from '../../app/router';
import { isUnderWay, POLL_MS, titleOf, type Fleet } from '../../core/fleet';
import { useFreshApi } from '../../forms/data';
import { FormPanel } from '../../forms/form';
import { closePanel, Split } from '../../forms/panel';
import { labelOf, schemaOf } from '../../forms/schema';
import { t as common } from '../../texts/common';
import { t } from '../../texts/fleets';
import { t as places } from '../../texts/places';
import { t as sections } from '../../texts/sections';
import { Button } from '../../ui/button';
import { Menu, type MenuItem } from '../../ui/menu';
import { Note } from '../../ui/note';
import { Empty, Facts, Head, Loaded, Tabs } from '../../ui/parts';
import { formatPercent } from '../../words/format';
import { Permissions } from '../access/access-permissions';
import ChangesTab from '../activity/changes-list';
import { editForm, scaleForm, scheduleForm, updateForm, useStock } from './fleet-forms';
import { Members } from './fleet-members';
import { Progress, State } from './fleet-parts';
import { deleteShown, deletionOf, fleetVerbs, listOf, resume } from './fleet-verbs';
import { showMode, showReady, showSource } from './fleets';
import type { PlaceProps } from '../places';

const BUTTONS = 2;
const FORMS = new Map(
    Object.entries({ edit: editForm, scale: scaleForm, schedule: scheduleForm, update: updateForm }),
);

function Trouble({ row }: { row: Fleet }) {
    const problem = say(row.problem ?? '');
    if (row.status !== 'paused') return problem ? <Note text={problem} /> : null;
    const cure = {
        label: t('resume'),
        run: () => resume(row),
        refusal: lacks('POST /cluster/fleets/{fleet}/resume', { fleet: row.fleet }),
    };
    return (
        <Note
            cure={cure}
            text={
                <>
                    {problem && (
                        <b>
                            {problem}
                            <br />
                        </b>
                    )}
                    {t('aboutPause')}
                </>
            }
        />
    );
}

function factsOfPool(row: Fleet): [string, string | undefined][] {
    const { fields } = schemaOf('POST /cluster/desktops');
    const valueOf = (name: keyof Fleet) => String(row[name] ?? fields[name].default);
    const { schedule } = row;
    return [
        [t('state-in-use'), t('outOf', { part: row['in-use'] ?? 0, all: valueOf('max') })],
        [t('group'), row.group],
        [common('type'), showMode(row)],
        [t('opens'), t.known(`protocol-${valueOf('protocol')}`)],
        [
            t('schedule'),
            schedule &&
                t('peak', { schedule, count: row['peak-spares'] ?? 0, minutes: valueOf('peak-minutes') }),
        ],
    ];
}

function Summary({ row }: { row: Fleet }) {
    const { status, progress = 0, outdated = 0 } = row;
    const isPool = row.type === 'desktop';
    const work = [
        t.known(`state-${status}`),
        formatPercent(progress),
        outdated && t('toReplace', { count: outdated }),
    ];
    return (
        <>
            <Trouble row={row} />
            {row['backup-problem'] && <Note text={t('backupStays', { reason: row['backup-problem'] })} />}
            <div class="card stack fleet-facts">
                <Facts
                    facts={[
                        [common('status'), <State status={status} />],
                        [t(isPool ? 'readySpares' : 'readyMembers'), showReady(row)],
                        [t('source'), showSource(row)],
                        [t('version'), row.version],
                        [t('previousVersion'), row['previous-version']],
                        ...(isPool ? factsOfPool(row) : []),
                        [t('owner'), row.owner],
                        [labelOf('comment'), row.comment],
                    ]}
                />
                {(isUnderWay(status) || outdated > 0) && (
                    <Progress share={progress} text={work.filter(Boolean).join(' · ')} />
                )}
            </div>
        </>
    );
}

function Buttons({ row }: { row: Fleet }) {
    const { fleet } = row;
    const items = fleetVerbs()
        .filter(({ applies }) => applies(row))
        .map(({ icon, label, method, run }) => ({
            icon,
            label,
            refusal: lacks(method, { fleet }),
            run: () => run(row),
        }));
    const run = () => void deleteShown(row.fleet, deletionOf(row), listOf(row));
    const refusal = lacks('DELETE /cluster/fleets/{fleet}', { fleet });
    const remove: MenuItem = { icon: 'trash', label: common('delete'), destroys: true, refusal, run };
    const more = [...items.slice(BUTTONS), ...(row['part-of'] ? [] : [remove])];
    return (
        <div class="row">
            {items.slice(0, BUTTONS).map((item) => (
                <Button key={item.label} icon={item.icon} refusal={item.refusal} onClick={item.run}>
                    {item.label}
                </Button>
            ))}
            {more.length > 0 && <Menu label={common('more')} kind="plain" items={() => more} />}
        </div>
    );
}

function ParentLink({ row }: { row: Fleet }) {
    const cluster = row['part-of'];
    return (
        <a class="underlined" href={cluster ? `/kubernetes/${cluster}` : listOf(row)}>
            {cluster ? `Kubernetes · ${cluster}` : places(row.type === 'desktop' ? 'desktopPools' : 'fleets')}
        </a>
    );
}

function Views({ row, tab }: { row: Fleet; tab: string }) {
    const place = `/fleets/${row.fleet}`;
    const stock = useStock();
    const form = FORMS.get(query.value.get('action') ?? '')?.(row, stock);
    const views = [
        { name: 'members', label: t('members'), view: <Members row={row} intro={<Summary row={row} />} /> },
        { name: 'permissions', label: sections('permissions'), view: <Permissions path={place} /> },
        { name: 'changes', label: places('changes'), view: <ChangesTab object={`fleet/${row.fleet}`} /> },
    ];
    const tabs = views.map(({ name, label }) => ({ href: `${place}/${name}`, label, current: name === tab }));
    return (
        <>
            <Tabs label={titleOf(row)} tabs={tabs} />
            <Split panel={form && <FormPanel {...form} onClose={closePanel} />}>
                {views.find(({ name }) => name === tab)?.view ?? <Empty title={common('notFound')} />}
            </Split>
        </>
    );
}

export default function FleetPlace({ params: { fleet, tab = 'members' } }: PlaceProps) {
    const loading = useFreshApi<Fleet>('GET /cluster/fleets/{fleet}', { fleet }, POLL_MS);
    const row = loading.data;
    return (
        <>
            <Head title={row ? titleOf(row) : fleet} detail={row && <ParentLink row={row} />}>
                {row && <Buttons row={row} />}
            </Head>
            <Loaded from={loading}>{(found) => <Views row={found} tab={tab} />}</Loaded>
        </>
    );
}
