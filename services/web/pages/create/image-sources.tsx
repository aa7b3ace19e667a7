// The sources of the image catalogue.
import { request } from '../../app/api';
import { toText, type Values } from '../../core/schema';
import type { Row } from '../../forms/data';
import { labelOf } from '../../forms/schema';
import { Section } from '../../forms/section';
import { t } from '../../texts/gallery';
import { Cancelled, confirm } from '../../ui/dialog';
import { onlineNodes } from './create';
import { allowAddress, findRefused } from '../storage/download-allow';
import { SettingsTabs } from '../cluster/settings-tabs';

const TYPES = ['vm', 'iso', 'templates'];

function absentFor({ type }: Values): string[] {
    if (type === 'templates') return ['checksums', 'checksum', 'preset', 'user'];
    return type === 'iso' ? ['featured', 'preset', 'user'] : ['featured'];
}

function originOf(row: Row): string {
    return t(row.disable ? 'disabled' : row.builtin ? 'builtin' : 'own');
}

/** A source that no node may reach would be of no use, so the form first asks to allow its address. */
async function saveSource(method: string, params: Values): Promise<unknown> {
    const address = params.url && (await findRefused(onlineNodes()[0], params.url));
    if (!address) return request(method, params);
    const text = t('addressRefused', { address });
    if (
        !(await confirm({
            title: t('allowQuestion', { address }),
            text,
            verb: t('allowAddress'),
            harmless: true,
        }))
    )
        throw new Cancelled();
    await allowAddress(address);
    return request(method, params);
}

export default function ImageSources() {
    return (
        <>
            <SettingsTabs current="/settings/images" />
            <Section
                thing="imageSource"
                title={t('sources')}
                api="/cluster/image-sources"
                id="id"
                columns={[
                    'id',
                    { title: labelOf('type'), cell: (row) => t.known(`type ${toText(row.type)}`) },
                    { title: t('origin'), cell: originOf },
                    {
                        title: t('url'),
                        cell: (row) => toText(row.url).replace(/^\w+:\/\/([^/]*@)?|\/.*/g, ''),
                        minor: true,
                    },
                ]}
                first={['id', 'type', 'title', 'url', 'checksums', 'user', 'featured', 'disable']}
                add={{
                    initial: { type: 'vm' },
                    choices: { type: TYPES.map((value) => ({ value, label: t.known(`type ${value}`) })) },
                    labels: { id: labelOf('name') },
                    absent: absentFor,
                    send: (params) => saveSource('POST /cluster/image-sources', params),
                }}
                edit={(row) => ({
                    absent: () => absentFor({ type: toText(row.type) }),
                    send: (params) => saveSource('PUT /cluster/image-sources/{id}', params),
                })}
                remove={(row) => (row.builtin ? { lost: [t('resetSource', { name: toText(row.id) })] } : {})}
            />
        </>
    );
}
