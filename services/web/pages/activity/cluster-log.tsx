// The cluster log.
import { query, setQuery } from '../../app/router';
import { useApi } from '../../app/use-api';
import { parseUpid } from '../../core/task';
import { Card, Loaded, Table, type Column } from '../../ui/parts';
import { describeTask } from '../../ui/tasks';
import { t as common } from '../../texts/common';
import { formatTime } from '../../words/format';
import { t as placeNames } from '../../texts/places';
import { t } from '../../texts/tasks';

const MAX_ENTRIES = 500;
const SYSLOG_ERROR = 3;

interface Entry {
    time: number;
    node: string;
    user: string;
    pri: number;
    msg: string;
}

/** Replaces the id of a task by its name. */
function nameTasks(message: string): string {
    return message.replace(/UPID:(?:[^:\s]*:){7}/, (upid) => {
        const task = parseUpid(upid);
        return task ? `"${describeTask(task)}"` : upid;
    });
}

export default function ClusterLog() {
    const log = useApi<Entry[]>('GET /cluster/log', { max: MAX_ENTRIES }, 5000);
    const text = query.value.get('q') ?? '';
    const matches = ({ node, user, msg }: Entry) =>
        `${node} ${user} ${msg} ${nameTasks(msg)}`.toLowerCase().includes(text.toLowerCase());
    const columns: Column<Entry>[] = [
        { title: t('time'), cell: (entry) => formatTime(entry.time) },
        { title: common('node'), cell: (entry) => entry.node, minor: true },
        { title: common('user'), cell: (entry) => entry.user, minor: true },
        {
            title: t('message'),
            cell: ({ pri, msg }) => (
                <span class={pri <= SYSLOG_ERROR ? 'result bad' : 'result'} title={msg}>
                    {nameTasks(msg)}
                </span>
            ),
        },
    ];
    return (
        <div class="page">
            <input
                type="search"
                class="filter"
                aria-label={t('filter')}
                placeholder={t('filter')}
                value={text}
                onInput={(event) => setQuery({ q: event.currentTarget.value })}
            />
            <Card>
                <Loaded from={log}>
                    {(rows) => (
                        <Table
                            label={placeNames('log')}
                            columns={columns}
                            rows={rows.filter(matches)}
                            empty={t('emptyLog')}
                        />
                    )}
                </Loaded>
            </Card>
        </div>
    );
}
