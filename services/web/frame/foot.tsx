// The tasks and the state of the connection at the foot. A phone shows four places there instead.
import { connection } from '../app/live';
import { path } from '../app/router';
import { stored } from '../app/settings';
import { allTasks, unseenFailures } from '../app/tasks';
import { Icon, type IconName } from '../ui/icon';
import { FoldedNotices } from '../ui/notices';
import { TaskLink, TaskResult, TaskTable } from '../ui/tasks';
import { t as common } from '../texts/common';
import { t } from '../texts/frame';
import { t as places } from '../texts/places';
import { homeTitle } from './content';

const SHOWN_TASKS = 30;
/** For so long, a failure stands in the place of newer tasks. */
const FAILURE_SECONDS = 120;
const expanded = stored('footExpanded', false);

export function Foot() {
    const failures = unseenFailures();
    const recent = failures.find(({ endtime = Infinity }) => Date.now() / 1000 - endtime < FAILURE_SECONDS);
    const task = recent ?? allTasks.value.at(0);
    const tone = { connecting: 'muted', live: 'ok', polling: 'muted', lost: 'bad' }[connection.value];
    return (
        <footer class="foot">
            {expanded.value && (
                <div class="foot-tasks">
                    <TaskTable tasks={allTasks.value.slice(0, SHOWN_TASKS)} />
                </div>
            )}
            <div class="foot-line">
                <button
                    class="btn bare"
                    aria-expanded={expanded.value}
                    onClick={() => (expanded.value = !expanded.value)}
                >
                    <Icon name="list" />
                    {common('tasks')}
                </button>
                {task && <TaskLink task={task} />}
                <span class="grow ellipsis">
                    {task && <TaskResult status={task.status} warned={task.warned} />}
                </span>
                {failures.some((one) => one !== task) && (
                    <a class="bad" href="/tasks?failed=1">
                        {t('failedTasks', { count: failures.length })}
                    </a>
                )}
                <FoldedNotices />
                <a href="/tasks">{t('allTasks')}</a>
                <span class={`connection ${tone}`}>{t(connection.value)}</span>
            </div>
        </footer>
    );
}

export function BottomBar() {
    const link = (address: string, icon: IconName, label: string) => (
        <a href={address} aria-current={path.value === address ? 'page' : undefined}>
            <Icon name={icon} tone={icon === 'warning' ? 'bad' : ''} />
            {label}
        </a>
    );
    return (
        <nav class="bottom-bar" aria-label={t('mainPlaces')}>
            {link('/', 'datacenter', homeTitle())}
            {link('/guests', 'qemu', common('guests'))}
            {link('/tasks', unseenFailures().length ? 'warning' : 'list', places('activity'))}
            {link('/more', 'dots', common('more'))}
        </nav>
    );
}
