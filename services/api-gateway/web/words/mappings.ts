// The texts of the mappings and the custom CPU models.
import { words } from './words';

export const t = words(
    {
        pci: 'PCI devices',
        usb: 'USB devices',
        dir: 'Folders',
        cpu: 'CPU models',
        noMappings: 'A mapping gives a device or folder of the nodes a name that VMs can use.',
        noModels: 'A custom CPU model adds flags to a model of QEMU, or removes them.',
        lostStart: 'VMs that use it can no longer start',
        addEntry: 'Add a node',
        removeEntry: 'Remove entry {number}',
        folder: 'Folder',
        device: 'Device',
    },
    {
        pci: 'PCI 장치',
        usb: 'USB 장치',
        dir: '폴더',
        cpu: 'CPU 모델',
        noMappings: '매핑은 노드의 장치나 폴더에 VM이 사용할 수 있는 이름을 붙입니다.',
        noModels: '사용자 정의 CPU 모델은 QEMU 모델에 플래그를 추가하거나 제거합니다.',
        lostStart: '이 항목을 사용하는 VM은 더 이상 시작할 수 없습니다',
        addEntry: '노드 추가',
        removeEntry: '항목 {number} 제거',
        folder: '폴더',
        device: '장치',
    },
);
