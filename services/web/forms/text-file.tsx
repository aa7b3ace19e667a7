// An input for a text of several lines that the user may also take from a file.
import { t } from '../texts/certificates';
import { Hint, type InputProps } from './input';

/** More than a request takes, so the server refuses a text that was cut. */
const FILE_MAX_BYTES = 1 << 20;

export function TextFile({
    name,
    label,
    value,
    error,
    help,
    onChange,
    rows = 5,
}: InputProps & { rows?: number }) {
    const id = `text-${name}`;
    const read = (file?: File) => void file?.slice(0, FILE_MAX_BYTES).text().then(onChange);
    return (
        <div class="input input-wide">
            <label for={id}>{label}</label>
            <textarea
                id={id}
                name={name}
                rows={rows}
                value={value}
                spellcheck={false}
                aria-describedby={`${id}-hint`}
                aria-invalid={Boolean(error)}
                onInput={(event) => onChange(event.currentTarget.value)}
            />
            <input
                type="file"
                aria-label={t('fromFile', { label })}
                onChange={(event) => read(event.currentTarget.files?.[0])}
            />
            <Hint id={`${id}-hint`} error={error}>
                {help}
            </Hint>
        </div>
    );
}
