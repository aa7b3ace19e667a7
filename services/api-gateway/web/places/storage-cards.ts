// The storage types in their groups, each with a sentence.
import { typesIn } from '../core/storage-types';
import { wordFor } from '../forms/schema';
import type { TypeGroup } from '../forms/type-cards';
import { t } from '../texts/storages';

export function storageGroups(): TypeGroup[] {
    return (['local', 'shared', 'backup'] as const).map((group) => ({
        title: t(group),
        about: t(`${group}About`),
        types: typesIn(group).map((value) => ({
            value,
            label: wordFor('type', value),
            detail: t.known(`about ${value}`),
        })),
    }));
}
