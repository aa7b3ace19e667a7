// The form that grows a disk.
import { ownDisks, sizeBytes } from '../../core/guest/guest-config';
import type { Guest } from '../../core/resource';
import type { Values } from '../../core/schema';
import { freeBytes, spaceNote } from '../../forms/size-notes';
import type { FormSpec } from '../../forms/use-form';
import { Facts } from '../../ui/parts';
import { t } from '../../texts/guest';
import { t as hardware } from '../../texts/hardware';
import { formatBytes } from '../../words/format';
import { addressOf, methodOf } from './guest-config';

const GIB = 2 ** 30;

const sizeText = (bytes: number) => (bytes % GIB === 0 ? `${bytes / GIB}G` : `${Math.ceil(bytes / 1024)}K`);
const show = (bytes?: number) => bytes !== undefined && formatBytes(bytes);

/** Adds the growth to the size that the disk had when the form opened. Returns undefined without both. */
function wantedBytes({ base, growth }: Values): number | undefined {
    return base && Number(growth) > 0 ? Number(base) + Math.ceil(Number(growth) * GIB) : undefined;
}

/** Sends the new size, so that a second attempt after a lost answer does not grow the disk twice. */
export function growForm(guest: Guest, name: string, value: string): Omit<FormSpec, 'title'> {
    const [disk] = ownDisks({ [name]: value });
    const present = sizeBytes(disk?.size ?? '');
    const storage = disk?.volume.split(':')[0] ?? '';
    const lackOfSpace = (gib: number) => spaceNote(guest.node, storage, gib, 'growth');
    return {
        verb: t('grow'),
        method: methodOf(guest, 'PUT', '/resize'),
        fixed: { ...addressOf(guest), disk: name },
        extra: {
            growth: { type: 'number', required: true, help: t('growthHelp') },
            base: { type: 'string' },
        },
        current: { base: String(present ?? '') },
        only: ['growth'],
        errorsAt: { size: 'growth' },
        toRequest: (values) => {
            const wanted = wantedBytes(values);
            // Only the server can add to a size that the configuration lacks.
            return { size: wanted ? sizeText(wanted) : values.growth ? `+${values.growth}G` : '' };
        },
        preview: (values) => (
            <Facts
                facts={[
                    [hardware('presentSize'), show(present)],
                    [hardware('newSize'), show(wantedBytes(values))],
                    [hardware('freeOn', { storage }), show(freeBytes(guest.node, storage))],
                ]}
            />
        ),
        notes: (values) => {
            const wanted = wantedBytes(values);
            if (wanted && present && wanted <= present)
                return [{ text: hardware('hasGrown', { size: formatBytes(present) }), blocks: true }];
            return [lackOfSpace(Number(values.growth))];
        },
        question: ({ size = '' }) => {
            const wanted = sizeBytes(size.replace('+', '')) ?? 0;
            const note = lackOfSpace((wanted - (present ?? 0)) / GIB);
            if (!note) return undefined;
            const title = hardware('growQuestion', { name, size: formatBytes(wanted) });
            return { title, text: `${note.text} ${t('growthHelp')}`, verb: t('grow') };
        },
        wait: true,
    };
}
