// The texts of the browser for the files in a backup.
import { words } from './words';

export const t = words(
    {
        files: 'Restore single files',
        path: 'Folder in the backup',
        name: 'Name',
        size: 'Size',
        changed: 'Changed',
        download: 'Download',
        downloadAs: 'Download {name} as {format}',
        downloadFile: 'Download {name}',
        empty: 'This folder is empty.',
        waiting: 'Reading the backup. The first folder of a disk or of a large archive takes a while.',
        filter: 'Filter by name',
        more: 'The list shows {count} of {total} entries. Use the filter to find the others.',
    },
    {
        files: '개별 파일 복원',
        path: '백업 안의 폴더',
        name: '이름',
        size: '크기',
        changed: '수정 시각',
        download: '다운로드',
        downloadAs: '{name}을(를) {format} 형식으로 다운로드',
        downloadFile: '{name} 다운로드',
        empty: '이 폴더는 비어 있습니다.',
        waiting: '백업을 읽는 중입니다. 디스크나 큰 아카이브의 첫 폴더는 시간이 걸립니다.',
        filter: '이름으로 필터',
        more: '전체 {total}개 중 {count}개를 표시합니다. 나머지는 필터로 찾으세요.',
    },
);
