// The members of a fleet.
import type { ComponentChildren } from 'preact';
import { call } from '../../app/api';
import { lacks } from '../../app/rights';
import { useLookups } from '../../app/use-api';
import { POLL_MS, type Fleet, type Member } from '../../core/fleet';
import { runChange, type Row } from '../../forms/data';
import { Section, type RowAction } from '../../forms/section';
import { t as common } from '../../texts/common';
import { t } from '../../texts/fleets';
import { confirm } from '../../ui/dialog';
import type { Column } from '../../ui/parts';
import { previewedRemoval } from '../../ui/preview';
import { formatTime } from '../../words/format';
import { GuestLink, LogLink, State } from './fleet-parts';

const DELETE = 'DELETE /cluster/fleets/{fleet}/members/{member}';

const isRemovable = ({ status }: Member) => status !== 'template' && status !== 'removing';

function columns(fleet: Fleet): Column<Row>[] {
    const showVersion = ({ version = 0 }: Member) =>
        version < (fleet.version ?? 0) ? <span class="warn">{t('outdated', { version })}</span> : version;
    const showState = ({ status, error, user }: Member) => (
        <>
            <State status={status} detail={error} />
            {user && <small class="muted instead-of-columns">{user}</small>}
        </>
    );
    const all: Column<Member>[] = [
        { title: common('name'), cell: (member) => <GuestLink {...member} /> },
        { title: common('status'), cell: showState },
        ...(fleet.type === 'desktop'
            ? [{ title: common('user'), cell: ({ user }: Member) => user, minor: true }]
            : []),
        { title: common('id'), cell: ({ vmid }) => vmid, minor: true },
        { title: common('node'), cell: ({ node }) => node, minor: true },
        { title: t('version'), cell: showVersion, minor: true },
        { title: t('since'), cell: ({ since }) => (since ? formatTime(since) : ''), minor: true },
        { title: t('job'), cell: (member) => <LogLink {...member} /> },
    ];
    return all as Column<Row>[];
}

async function release(fleet: string, { name = '', user }: Member): Promise<void> {
    const title = `${t('release')} · ${name}`;
    if (!(await confirm({ title, verb: t('release'), text: t('aboutRelease'), harmless: true }))) return;
    await runChange(title, call(DELETE, { fleet, member: name, keep: 1, force: user ? 1 : 0 }));
}

function removal(fleet: string, { name = '', user }: Member) {
    return {
        text: t('aboutReplacement'),
        ...previewedRemoval(name, (params) =>
            call(DELETE, { ...params, fleet, member: name, force: user ? 1 : 0 }),
        ),
    };
}

function actions({ fleet, type }: Fleet, users: () => string[]): RowAction[] {
    return [
        {
            name: 'assign',
            icon: 'user',
            label: t('assign'),
            applies: ({ status }) => type === 'desktop' && (status === 'ready' || status === 'abandoned'),
            form: ({ name = '', user }: Member) => ({
                method: 'POST /cluster/desktops/{fleet}/assign',
                fixed: { fleet, member: name },
                suggestions: () => ({ userid: users() }),
                help: { userid: '' },
                needed: () => ['userid'],
                notes: () => (user ? [{ text: t('getsFilesOf', { user }) }] : []),
            }),
        },
        {
            name: 'release',
            icon: 'move',
            label: t('release'),
            refusal: lacks('DELETE /cluster/fleets/{fleet}/members/{member}', { fleet }),
            applies: (member) => type !== 'kubernetes' && Boolean(member.vmid) && isRemovable(member),
            run: (member) => void release(fleet, member),
        },
    ];
}

export function Members({ row, intro }: { row: Fleet; intro: ComponentChildren }) {
    const { fleet, group = '' } = row;
    const groups = useLookups((groupid) => call('GET /access/groups/{groupid}', { groupid }));
    return (
        <Section
            thing="member"
            title={t('members')}
            api="/cluster/fleets/{fleet}/members"
            item="/cluster/fleets/{fleet}/members/{member}"
            params={{ fleet }}
            id="name"
            everyMs={POLL_MS}
            intro={intro}
            columns={columns(row)}

            actions={actions(row, () => groups(group)?.data?.members ?? [])}
            remove={(member) => isRemovable(member) && removal(fleet, member)}
        />
    );
}
