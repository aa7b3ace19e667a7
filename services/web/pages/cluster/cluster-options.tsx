// The options of the cluster.
import { request, requestAnswer } from '../../app/api';
import { formatProperty } from '../../core/property';
import { toText, toValues } from '../../core/schema';
import { useFresh, type Row } from '../../forms/data';
import { partsOf, schemaOf } from '../../forms/schema';
import { Settings } from '../../forms/settings';
import { Note } from '../../ui/note';
import { Loaded } from '../../ui/parts';
import { matchLanguage } from '../../core/language';
import { catalogues } from '../../texts/languages';
import { t } from '../../texts/sections';
import { SettingsTabs } from './settings-tabs';

const METHOD = 'PUT /cluster/options';
const FIRST = [
    'description',
    'language',
    'consent-text',
    'tag-style',
    'next-id',
    'bin',
    'ha',
    'crs',
    'http_proxy',
    'download-allow',
    'migration',
    'bwlimit',
];

/** Joins the parts of an object with commas, and a list of tags with semicolons. */
function joinParts(value: unknown): string {
    if (Array.isArray(value)) return value.join(';');
    if (typeof value !== 'object' || !value) return toText(value);
    return Object.entries(value)
        .map(([key, part]) => `${key}=${joinParts(part)}`)
        .join(',');
}

/** The API gives most property strings as objects, but it takes only the text. */
async function readOptions(): Promise<Row> {
    const { fields } = schemaOf(METHOD);
    const asText = (name: string, value: unknown) =>
        fields[name]?.parts && typeof value === 'object' && value
            ? formatProperty(toValues(value), partsOf(fields[name]))
            : joinParts(value).trimEnd();
    const options = Object.entries(await request<Row>('GET /cluster/options'));
    const texts = options.map(([name, value]) => [name, asText(name, value)]);
    return Object.fromEntries(texts.filter(([, text]) => text !== ''));
}

/** Names the options that have no effect. */
async function readWarnings(): Promise<string[]> {
    return (await requestAnswer<Row>('GET /cluster/options')).warnings ?? [];
}

/** The option has the codes of Proxmox VE. The form offers those that have a catalogue. */
function languageChoices() {
    return schemaOf('PUT /cluster/options').fields.language.values!.flatMap((value) => {
        const code = matchLanguage([value], Object.keys(catalogues));
        return code ? [{ value, label: catalogues[code].name }] : [];
    });
}

/** Returns the options that have an effect, the usual ones first. */
export function optionNames(): string[] {
    const names = Object.entries(schemaOf(METHOD).fields)
        .filter(([name, field]) => !field.unbuilt && name !== 'delete' && name !== 'digest')
        .filter(([, field]) => !field.parts || Object.values(partsOf(field)).some((part) => !part.unbuilt))
        .map(([name]) => name);
    return [...new Set([...FIRST, ...names])];
}

export default function ClusterOptions() {
    const warnings = useFresh('option-warnings', readWarnings);
    return (
        <>
            <SettingsTabs current="/settings" />
            {warnings.data?.map((text) => (
                <Note text={text} />
            ))}
            <Loaded from={useFresh('options', readOptions)}>
                {(options) => (
                    <Settings
                        title={t('options')}
                        method={METHOD}
                        names={optionNames()}
                        first={FIRST}
                        form={(name) =>
                            name === 'language' ? { choices: { language: languageChoices() } } : {}
                        }
                        values={toValues(options)}
                        reread={readOptions}
                    />
                )}
            </Loaded>
        </>
    );
}
