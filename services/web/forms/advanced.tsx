// Folds rare inputs away, and finds them with a filter.
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { searchOptions, type Option } from '../core/choice';
import { t } from '../texts/forms';

const FILTER_FROM = 5;

interface AdvancedProps {
    /** The name, label and help of each input. */
    inputs: Option[];
    /** These inputs have an error or a restored value. They open the fold, and no filter hides them. */
    marked?: string[];
    /** Replaces the word "Advanced". */
    title?: string;
    /** Returns the heading of an input. */
    headingOf?: (name: string) => string;
    children: (name: string) => ComponentChildren;
}

/** The inputs exist only while the fold is open, so they cost no requests before. */
export function Advanced({ inputs, marked = [], title, headingOf, children }: AdvancedProps) {
    const [opened, setOpened] = useState(false);
    const [filter, setFilter] = useState('');
    if (inputs.length === 0) return null;
    const isOpen = opened || inputs.some(({ value }) => marked.includes(value));
    const found = searchOptions(inputs, filter);
    const shown = inputs.filter((input) => found.includes(input) || marked.includes(input.value));
    const headings = [...new Set(shown.map(({ value }) => headingOf?.(value) ?? ''))];
    return (
        <details class="form-more" open={isOpen} onToggle={(event) => setOpened(event.currentTarget.open)}>
            <summary>{title ?? t('advanced', { count: inputs.length })}</summary>
            {isOpen && (
                <div class="stack">
                    {inputs.length >= FILTER_FROM && (
                        <input
                            type="search"
                            aria-label={t('findOption')}
                            placeholder={t('findOption')}
                            value={filter}
                            onInput={(event) => setFilter(event.currentTarget.value)}
                            onKeyDown={(event) => event.key === 'Enter' && event.preventDefault()}
                        />
                    )}
                    {headings.map((heading) => (
                        <div class="stack" key={heading}>
                            {heading && <h3 class="form-heading">{heading}</h3>}
                            <div class="form-inputs">
                                {shown
                                    .filter(({ value }) => (headingOf?.(value) ?? '') === heading)
                                    .map(({ value }) => children(value))}
                            </div>
                        </div>
                    ))}
                    {shown.length === 0 && <p class="muted">{t('noMatch')}</p>}
                </div>
            )}
        </details>
    );
}
