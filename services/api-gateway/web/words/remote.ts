// The texts about moving a guest to another cluster.
import { words } from './words';

export const t = words(
    {
        move: 'Move',
        endpoint: 'Target node',
        bridge: 'Target bridge',
        vmid: 'ID on the target',
        delete: 'Delete the guest here afterwards',
        stopFirst: 'Shut the VM down first. VMs do not migrate live between clusters.',
        lost: 'The guest and its disks in this cluster, once the other cluster has them',
        sameNames: 'The same names as here',
        pairsHelp: 'Or type one name for all, or pairs such as here:there.',
    },
    {
        move: '이동',
        endpoint: '대상 노드',
        bridge: '대상 브리지',
        vmid: '대상에서의 ID',
        delete: '이동 후 여기에서 게스트 삭제',
        stopFirst: '먼저 VM을 종료하세요. 클러스터 사이에서는 실행 중에 이동할 수 없습니다.',
        lost: '다른 클러스터가 받은 뒤, 이 클러스터의 게스트와 디스크',
        sameNames: '여기와 같은 이름',
        pairsHelp: '또는 모두에 쓸 이름 하나나 here:there 같은 쌍을 입력하십시오.',
    },
);
