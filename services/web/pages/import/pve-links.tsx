// The links and notes that lead from other places to the import from Proxmox VE.
import { lacks } from '../../app/rights';
import { hasPlace } from '../../app/sites';
import { Note, type Cure } from '../../ui/note';
import { t as places } from '../../texts/places';
import { t } from '../../texts/pve-links';

export const PVE_PLACE = '/create/pve';

export function importRefusal(): string | undefined {
    return lacks('POST /cluster/import/pve');
}

export function offersImport(): boolean {
    return hasPlace(PVE_PLACE) && !importRefusal();
}

export function importCure(): Cure | undefined {
    return importRefusal() ? undefined : { label: t('open'), href: PVE_PLACE };
}

export function PveLink() {
    if (!offersImport()) return null;
    return (
        <a class="btn" href={PVE_PLACE}>
            {places('importPve')}
        </a>
    );
}

/** Stands below the tabs of an object that waits for the confirmation. */
export function ImportedNote({ kind }: { kind: 'guest' | 'storage' }) {
    return (
        <div class="place-note">
            <Note text={t(kind)} cure={importCure()} />
        </div>
    );
}
