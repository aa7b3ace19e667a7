// The texts of the first place.
import { words } from './words';

export const t = words(
    {
        notes: 'Notes',
        cores: 'Cores: {count}',
        noGuests: 'You have no guests yet',
        noGuestsHint: 'A guest appears here when an administrator gives you a role on it.',
        allGuests: 'Show all {count} guests',
    },
    {
        notes: '메모',
        cores: '코어 {count}개',
        noGuests: '아직 게스트가 없습니다',
        noGuestsHint: '관리자가 게스트에 대한 역할을 부여하면 여기에 표시됩니다.',
        allGuests: '게스트 {count}개 모두 보기',
    },
);
