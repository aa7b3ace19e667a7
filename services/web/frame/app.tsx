// The frame of the page, and the login above it.
import './frame.css';
import './work.css';
import { computed } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { activities } from '../app/activities';
import { session } from '../app/api';
import { consoleSlots } from '../app/consoles';
import { follow, serverChanges } from '../app/live';
import { isDesktopUser } from '../app/rights';
import { phone } from '../app/settings';
import { refreshSites } from '../app/sites';
import { tasks } from '../app/tasks';
import { outcomeOf } from '../core/task';
import { DialogHost } from '../ui/dialog';
import { lazy } from '../ui/lazy';
import { MenuHost } from '../ui/menu';
import { NoticeHost } from '../ui/notices';
import { Main } from './content';
import { BottomBar, Foot } from './foot';
import { Login } from './login';
import { Top } from './top';

const Tree = lazy(() => import('./tree'), { quiet: true });
const Work = lazy(() => import('./work'), { quiet: true });
const hasWork = computed(
    () =>
        activities.value.length > 0 ||
        consoleSlots.value.length > 0 ||
        tasks.value.some(({ status }) => outcomeOf(status) === 'running'),
);

export function App() {
    const user = session.value?.username;
    const firstUser = useRef(user);
    firstUser.current ??= user;
    useEffect(() => {
        if (!user) return;
        if (user === firstUser.current) return follow();
        sessionStorage.clear(); // the page must not show one user's data to another
        location.reload();
    }, [user]);
    useEffect(() => (user ? serverChanges.subscribe(() => void refreshSites()) : undefined), [user]);
    const isFull = !isDesktopUser.value;
    return (
        <>
            {firstUser.current && (
                <div class="app" hidden={user !== firstUser.current}>
                    <Top />
                    {isFull && !phone.value && <Tree />}
                    <Main />
                    {isFull && hasWork.value && <Work />}
                    {isFull && (phone.value ? <BottomBar /> : <Foot />)}
                    <NoticeHost hasStatusBar={isFull && !phone.value} />
                    <MenuHost />
                    <DialogHost />
                </div>
            )}
            {!user && <Login previousUser={firstUser.current} />}
        </>
    );
}
