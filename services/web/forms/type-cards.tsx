// The first step of a form that has many types: a card for each. The address ?add=TYPE names the choice.
import { query } from '../app/router';
import type { Option } from '../core/choice';
import { t } from '../texts/forms';
import './forms.css';

export interface TypeGroup {
    title?: string;
    about?: string;
    types: Option[];
}

function addressFor(type: string): string {
    const params = new URLSearchParams(query.value);
    params.set('add', type);
    return `${location.pathname}?${params}`;
}

export function chosenType(groups: TypeGroup[]): Option | undefined {
    return groups.flatMap(({ types }) => types).find(({ value }) => value === query.value.get('add'));
}

export function TypeCards({ groups }: { groups: TypeGroup[] }) {
    return (
        <>
            {groups.map(({ title, about, types }) => (
                <div key={title}>
                    {title && <h3>{title}</h3>}
                    {about && <p class="muted">{about}</p>}
                    <div class="type-cards">
                        {types.map(({ value, label, detail }) => (
                            <a key={value} href={addressFor(value)} data-type={value}>
                                {label} <small>{detail}</small>
                            </a>
                        ))}
                    </div>
                </div>
            ))}
        </>
    );
}

/** Stands above the form of the chosen type. */
export function ChosenType({ type }: { type: Option }) {
    return (
        <p class="muted">
            {type.detail} <a href={addressFor('1')}>{t('otherType')}</a>
        </p>
    );
}
