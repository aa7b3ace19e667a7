// The texts of the summary of the datacenter.
import { words } from './words';

export const t = words(
    {
        busiest: 'Busiest guests',
        noneRunning: 'No guest is running.',
        lastTasks: 'Last tasks',
        guestSpace: 'Space for guests',
        backupSpace: 'Space for backups',
    },
    {
        busiest: '사용량이 많은 게스트',
        noneRunning: '실행 중인 게스트가 없습니다.',
        lastTasks: '최근 작업',
        guestSpace: '게스트용 공간',
        backupSpace: '백업용 공간',
    },
);
