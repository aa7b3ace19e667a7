// The next times of a schedule, while the user types it.
import { useEffect, useState } from 'preact/hooks';
import { call, describeError } from '../../app/api';
import { useLoad } from '../../app/use-api';
import { t } from '../../texts/backup-jobs';
import { formatTime } from '../../words/format';

const TYPING_MS = 400;

async function describe(schedule: string): Promise<string> {
    if (!schedule) return '';
    const events = await call('GET /cluster/jobs/schedule-analyze', { schedule, iterations: 3 });
    const times = events.map((event) => formatTime(event.timestamp ?? 0)).join(' · ');
    return times ? t('nextTimes', { times }) : t('noTimes');
}

export function SchedulePreview({ schedule }: { schedule: string }) {
    const [settled, setSettled] = useState(schedule);
    useEffect(() => {
        const timer = setTimeout(() => setSettled(schedule), TYPING_MS);
        return () => clearTimeout(timer);
    }, [schedule]);
    const { data, error } = useLoad(settled, () => describe(settled));
    return (
        <p class={error ? 'schedule-preview warn' : 'schedule-preview muted'} aria-live="polite">
            {error ? describeError(error) : data}
        </p>
    );
}
