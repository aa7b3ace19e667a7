// The texts of the strip above the foot.
import { words } from './words';

export const t = words(
    {
        work: 'Consoles and running work',
        consoleOf: 'Console of {name}',
        shellOf: 'Shell of {node}',
        ended: 'not connected',
        end: 'End the session',
        endQuestion: 'End the session "{name}"?',
        endTerminal: 'A command that runs in this terminal may end with it, and its output is lost.',
        endScreen: 'The guest keeps running, and a user who is logged in stays logged in.',
    },
    {
        work: '콘솔과 진행 중인 작업',
        consoleOf: '{name} 콘솔',
        shellOf: '{node} 셸',
        ended: '연결 안 됨',
        end: '세션 끝내기',
        endQuestion: '"{name}" 세션을 끝낼까요?',
        endTerminal: '이 터미널에서 실행 중인 명령이 함께 종료될 수 있으며, 출력은 사라집니다.',
        endScreen: '게스트는 계속 실행되며, 로그인한 사용자는 로그인 상태로 남습니다.',
    },
);
