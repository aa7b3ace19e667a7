// The journal of a node: the newest entries first, with filters, older pages and following.
import { useRef, useState } from 'preact/hooks';
import { call } from '../../app/api';
import { query, setQuery } from '../../app/router';
import { useCall, useLoad } from '../../app/use-api';
import { Button } from '../../ui/button';
import { notifyError } from '../../ui/notices';
import { Loaded } from '../../ui/parts';
import { t } from '../../texts/system';

const PAGE_LINES = 200;
const LINES_MAX = 5000;
const FOLLOW_MS = 2000;

interface Filter {
    node: string;
    unit?: string;
    priority?: string;
    search?: string;
    kernel?: boolean;
    until?: number;
}

/** One answer of the API, the newest line first. */
interface Page {
    oldest: string;
    newest: string;
    lines: string[];
}

async function readPage(
    filter: Filter,
    from: { startcursor?: string; endcursor?: string },
): Promise<Page | undefined> {
    const rows = await call('GET /nodes/{node}/journal', {
        ...filter,
        ...from,
        lastentries: from.startcursor ? LINES_MAX : PAGE_LINES,
    });
    return rows.length
        ? { oldest: rows[0], newest: rows[rows.length - 1], lines: rows.slice(1, -1).reverse() }
        : undefined;
}

function Entries({ filter, follows }: { filter: Filter; follows: boolean }) {
    const pages = useRef<Page[]>([]);
    const [isComplete, setIsComplete] = useState(false);
    const allLines = () => pages.current.flatMap((page) => page.lines);
    const readNewer = async () => {
        const page = await readPage(filter, { startcursor: pages.current[0]?.newest });
        if (page && (page.lines.length || !pages.current.length)) pages.current.unshift(page);
        else if (page) pages.current[0].newest = page.newest;
        while (page?.lines.length && pages.current.length > 1 && allLines().length > LINES_MAX)
            pages.current.pop();
        return allLines();
    };
    const loading = useLoad('journal', readNewer, follows ? FOLLOW_MS : 0);
    const readOlder = async () => {
        const page = await readPage(filter, { endcursor: pages.current.at(-1)?.oldest });
        if (page) pages.current.push(page);
        setIsComplete(page?.oldest === page?.newest);
        loading.reload();
    };
    return (
        <Loaded from={loading}>
            {(lines) => (
                <>
                    {lines.length > 0 && <small class="muted">{t('newestFirst')}</small>}
                    {lines.length ? <pre>{lines.join('\n')}</pre> : <p class="muted">{t('noEntries')}</p>}
                    {!isComplete && lines.length >= PAGE_LINES && (
                        <div class="row">
                            <Button onClick={() => readOlder().catch(notifyError)}>{t('older')}</Button>
                        </div>
                    )}
                </>
            )}
        </Loaded>
    );
}

export default function NodeJournal({ node }: { node: string }) {
    const [follows, setFollows] = useState(true);
    const services = useCall('GET /nodes/{node}/services', { node }).data ?? [];
    const [unit, priority, search, until] = ['unit', 'priority', 'search', 'until'].map(
        (name) => query.value.get(name) || undefined,
    );
    const filter = {
        node,
        priority,
        search,
        until: until ? Math.floor(new Date(until).getTime() / 1000) : undefined,
        ...(unit === 'kernel' ? { kernel: true } : { unit }),
    };
    const bind = (name: string, label: string) => ({
        name,
        'aria-label': label,
        value: query.value.get(name) ?? '',
        onChange: (event: Event) =>
            setQuery({ [name]: (event.currentTarget as HTMLInputElement).value || undefined }),
    });
    return (
        <div class="page">
            <div class="row filters">
                {' '}
                <select {...bind('unit', t('service'))}>
                    <option value="">{t('allServices')}</option>
                    <option value="kernel">{t('kernel')}</option>
                    {services
                        .filter((row) => !row['alias-of'] && row['unit-state'] !== 'not-found')
                        .map(({ service }) => (
                            <option value={service}>{service}</option>
                        ))}
                </select>
                <select {...bind('priority', t('priority'))}>
                    <option value="">{t('allEntries')}</option>
                    <option value="4">{t('warningsAndErrors')}</option>
                    <option value="3">{t('errors')}</option>
                </select>
                <input
                    type="search"

                    placeholder={t('search')}
                    {...bind('search', t('search'))}
                    key={search}
                    value={undefined}
                    defaultValue={search}
                />
                <input type="datetime-local" title={t('until')} {...bind('until', t('until'))} />
                <label class="check">
                    <input type="checkbox" checked={follows} onChange={() => setFollows(!follows)} />
                    {t('follow')}
                </label>
            </div>
            <Entries key={JSON.stringify(filter)} filter={filter} follows={follows && !until} />
        </div>
    );
}
