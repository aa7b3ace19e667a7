// Changes the medium in a CD drive of the VM.
import { call, request } from '../app/api';
import { runTask } from '../app/tasks';
import { cdDrives, mediumOf, withMedium } from '../core/console';
import { ask } from '../ui/dialog';
import { notifyError } from '../ui/notices';
import { t } from '../texts/console';
import { readConfig, target, targetPath, type config } from './guest';

type Config = NonNullable<typeof config.value>;

/** A storage that does not answer adds no images. */
async function readImages(): Promise<string[]> {
    const { node } = target;
    const storages = await call('GET /nodes/{node}/storage', { node, content: 'iso' });
    const lists = storages.map(({ storage = '' }) =>
        call('GET /nodes/{node}/storage/{storage}/content', { node, storage, content: 'iso' }).catch(
            () => [],
        ),
    );
    return (await Promise.all(lists)).flat().map(({ volid = '' }) => volid);
}

function DriveField({ name, settings, images }: { name: string; settings: Config; images: string[] }) {
    const medium = mediumOf(settings[name]);
    return (
        <label class="console-field">
            {t('drive', { name })}
            <select name={name}>
                {[...new Set(['none', ...images, medium])].map((volume) => (
                    <option value={volume} selected={volume === medium}>
                        {volume === 'none' ? t('noMedium') : volume.replace(/^(.*?):iso\/(.*)/, '$2 ($1)')}
                    </option>
                ))}
            </select>
        </label>
    );
}

async function askAndChange(): Promise<void> {
    const [settings, images] = await Promise.all([readConfig(), readImages()]);
    const drives = cdDrives(settings);
    const fields = drives.map((name) => <DriveField name={name} settings={settings} images={images} />);
    const form = await ask({ title: t('changeCd'), verb: t('change'), fields, harmless: true });
    const changes = drives
        .filter((name) => form && form.get(name) !== mediumOf(settings[name]))
        .map((name) => [name, withMedium(settings[name], String(form!.get(name)))]);
    if (changes.length)
        await runTask(t('changeCd'), request(`PUT ${targetPath()}/config`, Object.fromEntries(changes)));
}

export function changeCd(): void {
    askAndChange().catch((error) => notifyError(error, t('changeCd')));
}
