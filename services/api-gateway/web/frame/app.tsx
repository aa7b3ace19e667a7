// The frame of the page, and the login above it.
import './frame.css';
import './work.css';
import { useEffect, useRef } from 'preact/hooks';
import { session } from '../app/api';
import { follow } from '../app/live';
import { phone } from '../app/settings';
import { DialogHost } from '../ui/dialog';
import { MenuHost } from '../ui/menu';
import { NoticeHost } from '../ui/notices';
import { Main } from './content';
import { BottomBar, Foot } from './foot';
import { Login } from './login';
import { Top } from './top';
import { Tree } from './tree';
import { Work } from './work';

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
    return (
        <>
            {firstUser.current && (
                <div class="app" hidden={user !== firstUser.current}>
                    <Top />
                    {!phone.value && <Tree />}
                    <Main />
                    <Work />
                    {phone.value ? <BottomBar /> : <Foot />}
                    <NoticeHost />
                    <MenuHost />
                    <DialogHost />
                </div>
            )}
            {!user && <Login previousUser={firstUser.current} />}
        </>
    );
}
