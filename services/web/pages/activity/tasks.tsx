// The recent tasks of the cluster.
import { query, setQuery } from '../../app/router';
import { allTasks } from '../../app/tasks';
import { outcomeOf, type Task } from '../../core/task';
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

export default function Tasks() {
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
                <TaskTable tasks={allTasks.value.filter(matches)} />
            </Card>
        </div>
    );
}
