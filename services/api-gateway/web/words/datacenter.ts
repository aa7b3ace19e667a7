// The texts of the summary of the datacenter.
import { words } from './words';

export const t = words(
    {
        attention: 'Needs attention',
        allWell: 'Nothing needs attention.',
        further: 'and {count} more',
        backupTrouble: 'Backup jobs on {node}: {jobs}',
        noQuorum: 'The cluster has no quorum and refuses changes.',
        nodeDown: 'Node {name} is not online.',
        memoryFull: 'The memory of {name} is almost full.',
        storageFull: 'Storage {name} on {node} is almost full.',
        storageDown: 'Storage {name} on {node} is not available.',
        haError: 'HA cannot start {name}.',
        ioError: '{name} is paused after a disk error.',
        hung: '{name} is not responding.',
        busiest: 'Busiest guests',
        noneRunning: 'No guest is running.',
        lastTasks: 'Last tasks',
    },
    {
        attention: '확인 필요',
        allWell: '확인할 문제가 없습니다.',
        further: '외 {count}건',
        backupTrouble: '{node}의 백업 작업: {jobs}',
        noQuorum: '클러스터에 쿼럼이 없어 변경할 수 없습니다.',
        nodeDown: '노드 {name}이(가) 온라인 상태가 아닙니다.',
        memoryFull: '{name}의 메모리가 거의 가득 찼습니다.',
        storageFull: '{node}의 스토리지 {name}이(가) 거의 가득 찼습니다.',
        storageDown: '{node}의 스토리지 {name}을(를) 사용할 수 없습니다.',
        haError: 'HA가 {name}을(를) 시작하지 못했습니다.',
        ioError: '{name}이(가) 디스크 오류로 일시 정지되었습니다.',
        hung: '{name}이(가) 응답하지 않습니다.',
        busiest: '사용량이 많은 게스트',
        noneRunning: '실행 중인 게스트가 없습니다.',
        lastTasks: '최근 작업',
    },
);
