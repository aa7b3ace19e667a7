// Keeps what was typed into a form across a reload of the tab. Leaving the form drops it. Secrets are never stored.
import { useEffect, useState } from 'preact/hooks';
import { withSite } from '../app/site';
import { withoutSecrets } from '../core/form-request';
import { toValues, type Fields, type Values } from '../core/schema';

export interface Draft {
    edits: Values;
    /** The inputs with a value from before the reload. The form must mark them. */
    restored: string[];
    set: (name: string, value: string) => void;
    /** Removes the stored copy. */
    discard: () => void;
    /** Also takes the edits out of the form. */
    reset: () => void;
}

function read(key: string): Values {
    try {
        return toValues(JSON.parse(sessionStorage.getItem(key) ?? '{}'));
    } catch {
        return {};
    }
}

function write(key: string, values: Values): void {
    try {
        sessionStorage.setItem(key, JSON.stringify(values));
    } catch {
        // The storage is full. The form works without a draft.
    }
}

export function useDraft(name: string, fields: Fields): Draft {
    const key = `draft:${withSite(name)}`;
    const [edits, setEdits] = useState(() => read(key));
    const [restored, setRestored] = useState(Object.keys(edits));
    const discard = () => sessionStorage.removeItem(key);
    useEffect(() => discard, [key]);
    return {
        edits,
        restored,
        set: (field, value) => {
            setRestored((old) => old.filter((other) => other !== field));
            setEdits((old) => {
                const next = { ...old, [field]: value };
                write(key, withoutSecrets(fields, next));
                return next;
            });
        },
        discard,
        reset: () => {
            discard();
            setEdits({});
            setRestored([]);
        },
    };
}
