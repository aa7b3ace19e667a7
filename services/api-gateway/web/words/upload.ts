// The texts of uploads.
import { words } from './words';

export const t = words(
    {
        upload: 'Upload',
        file: 'File',
        name: 'Name on the storage',
        checksum: 'Checksum (optional)',
        checksumHelp: 'SHA-256, another SHA or MD5. A file that differs is not stored.',
        continues: 'The upload continues at the foot while you work. Keep this browser tab open.',
        sent: '{sent} of {total}',
        cancelled: '{label}: cancelled',
        replaceQuestion: 'Replace {name}?',
        replace: 'Replace',
        newFile: 'The new file has {size}.',
        oldFile: 'The present file: {size}, from {time}',
        usedBy: 'These VMs have the present one in a drive: {names}.',
        unused: 'None of the VMs that you can see has the present one in a drive.',
        unchecked: 'VMs that were not checked: {count}.',
    },
    {
        upload: '업로드',
        file: '파일',
        name: '스토리지에 저장할 이름',
        checksum: '체크섬(선택)',
        checksumHelp: 'SHA-256, 그 밖의 SHA 또는 MD5. 일치하지 않는 파일은 저장하지 않습니다.',
        continues: '다른 작업을 하는 동안 업로드는 화면 아래에서 계속됩니다. 이 브라우저 탭을 닫지 마세요.',
        sent: '{total} 중 {sent}',
        cancelled: '{label}: 취소됨',
        replaceQuestion: '{name}을(를) 바꿀까요?',
        replace: '바꾸기',
        newFile: '새 파일의 크기는 {size}입니다.',
        oldFile: '현재 파일: {size}, {time}',
        usedBy: '현재 파일을 드라이브에 넣은 VM: {names}.',
        unused: '볼 수 있는 VM 중 현재 파일을 드라이브에 넣은 VM은 없습니다.',
        unchecked: '확인하지 못한 VM: {count}개.',
    },
);
