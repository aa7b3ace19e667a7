// The storage types in their groups, each with a sentence.
import { typesIn } from '../../core/storage-types';
import { wordFor } from '../../forms/schema';
import type { TypeGroup } from '../../forms/type-cards';
import { t } from '../../texts/storages';

/** The catalogue lists the usual choices first. */
const rank = (type: string) => Object.keys(t.english).indexOf(`about ${type}`);

export function storageGroups(): TypeGroup[] {
    return (['local', 'shared', 'backup'] as const).map((group) => ({
        title: t(group),
        about: t(`${group}About`),
        types: typesIn(group)
            .sort((a, b) => rank(a) - rank(b))
            .map((value) => ({
                value,
                label: wordFor('type', value),
                detail: t.known(`about ${value}`),
            })),
    }));
}
