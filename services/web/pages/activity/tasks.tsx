// The recent tasks of the cluster.
import { call } from '../../app/api';
import { query, setQuery } from '../../app/router';
import { hasPlace } from '../../app/sites';
import { allTasks } from '../../app/tasks';
import { outcomeOf, type Task } from '../../core/task';
import { useFresh } from '../../forms/data';
import { Card } from '../../ui/parts';
import { describeTask, TaskTable } from '../../ui/tasks';
import { t } from '../../texts/tasks';

export function OnlyFailed() {
    return (
        <label class="check">
            <input
                type="checkbox"
                checked={query.value.has('failed')}
                onChange={(event) => setQuery({ failed: event.currentTarget.checked ? '1' : '', start: '' })}
            />
            {t('onlyFailed')}
        </label>
    );
}

/** A user who may not read the bin sees only the ids of deleted guests. */
function useNamedTasks(): Task[] {
    const { data = [] } = useFresh('bin', async () => (hasPlace('/bin') ? call('GET /cluster/bin', {}) : []));
    const guests = data
        .filter(({ type, snapshot }) => type !== 'volume' && !snapshot)
        .sort((a, b) => (a.time ?? 0) - (b.time ?? 0));
    return allTasks.value.map((task) => {
        const entry = guests.find(({ vmid, time = 0 }) => String(vmid) === task.id && time >= task.starttime);
        return entry && !task.site ? { ...task, formerName: entry.name } : task;
    });
}

export default function Tasks() {
    const tasks = useNamedTasks();
    const text = query.value.get('q') ?? '';
    const words = text.toLowerCase().split(/\s+/);
    const matches = (task: Task) => {
        const line = [describeTask(task), task.type, task.node, task.user, task.status]
            .join(' ')
            .toLowerCase();
        const wanted = !query.value.has('failed') || outcomeOf(task.status) === 'failed';
        return wanted && words.every((word) => line.includes(word));
    };
    return (
        <div class="page">
            <div class="row">
                <input
                    type="search"
                    class="filter"
                    aria-label={t('filter')}
                    placeholder={t('filter')}
                    value={text}
                    onInput={(event) => setQuery({ q: event.currentTarget.value })}
                />
                <OnlyFailed />
            </div>
            <Card>
                <TaskTable tasks={tasks.filter(matches)} />
            </Card>
        </div>
    );
}
