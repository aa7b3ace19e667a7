// Shows a unified diff.
import './diff.css';

const KINDS: [RegExp, string][] = [
    [/^(\+\+\+|---|@@)/, 'muted'],
    [/^\+/, 'diff-added'],
    [/^-/, 'diff-removed'],
];

export function Diff({ label, text }: { label: string; text: string }) {
    return (
        <pre class="diff" role="group" aria-label={label} tabIndex={0}>
            {text
                .trimEnd()
                .split('\n')
                .map((line) => (
                    <span class={KINDS.find(([pattern]) => pattern.test(line))?.[1]}>{`${line}\n`}</span>
                ))}
        </pre>
    );
}
