// All tasks of a node, page by page.
import { query, setQuery } from '../../app/router';
import { useApi } from '../../app/use-api';
import type { Task } from '../../core/task';
import { Button } from '../../ui/button';
import { Card, Loaded } from '../../ui/parts';
import { TaskTable } from '../../ui/tasks';
import { t } from '../../texts/tasks';
import { OnlyFailed } from '../activity/tasks';

const PAGE = 50;

export default function NodeTasks({ node }: { node: string }) {
    const start = Number(query.value.get('start')) || 0;
    const params = { node, start, limit: PAGE + 1, source: 'all', errors: query.value.has('failed') };
    const tasks = useApi<Task[]>('GET /nodes/{node}/tasks', params, 5000);
    const turn = (step: number) => () => setQuery({ start: String(Math.max(0, start + step) || '') });
    return (
        <div class="page">
            <div class="row">
                <OnlyFailed />
                <span class="grow" />
                {start > 0 && <Button onClick={turn(-PAGE)}>{t('newer')}</Button>}
                {(tasks.data?.length ?? 0) > PAGE && <Button onClick={turn(PAGE)}>{t('older')}</Button>}
            </div>
            <Card>
                <Loaded from={tasks}>{(rows) => <TaskTable tasks={rows.slice(0, PAGE)} />}</Loaded>
            </Card>
        </div>
    );
}
