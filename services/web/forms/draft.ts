// Keeps what was typed into a form until it is sent or cancelled, or the tab closes. Secrets are never stored.
import { useEffect, useState } from 'preact/hooks';
import { findGuest } from '../app/resources';
import { path, query } from '../app/router';
import { withSite } from '../app/site';
import { overruledEdits, withoutSecrets } from '../core/form-request';
import { toValues, type Fields, type Values } from '../core/schema';
import type { FormSpec } from './use-form';

/** These tell the forms of one place apart. */
const PARTS_OF_ADDRESS = ['add', 'edit', 'action', 'for', 'image', 'preset'];

export interface Draft {
    edits: Values;
    /** The inputs with a value from an earlier visit. The form must mark them. */
    restored: string[];
    /** The settings that somebody has changed since the restored values were typed. */
    overruled: string[];
    /** Lets the draft replace the present value of a setting. */
    insist: (name: string) => void;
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

/** A question to the server, or a form that destroys something, starts afresh on each visit. */
export function useDraft({ method, fixed, only, destroys, current }: FormSpec, fields: Fields): Draft {
    const [place] = useState(() => [path.peek(), ...PARTS_OF_ADDRESS.map((name) => query.peek().get(name))]);
    const [identity] = useState(() => fixed?.vmid && findGuest(fixed.vmid)?.identity);
    const key = `draft:${withSite(JSON.stringify([place, method, fixed, only, identity]))}`;
    const [edits, setEdits] = useState(() => read(key));
    const [restored, setRestored] = useState(Object.keys(edits));
    const [seen] = useState(current);
    // For each edited setting, the value that the user saw.
    const [base, setBase] = useState(() => read(`${key} base`));
    const rebase = (name: string, isForced: boolean) =>
        setBase((old) => {
            if (!seen || (name in old && !isForced)) return old;
            const next = { ...old, [name]: seen[name] ?? '' };
            write(`${key} base`, withoutSecrets(fields, next));
            return next;
        });
    const discard = () => [key, `${key} base`].forEach((name) => sessionStorage.removeItem(name));
    useEffect(() => (destroys || method.startsWith('GET') ? discard : undefined), [key]);
    return {
        edits,
        restored,
        overruled: seen ? overruledEdits(edits, base, seen) : [],
        insist: (name) => rebase(name, true),
        set: (field, value) => {
            rebase(field.split('.')[0], false);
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
            setBase({});
            setRestored([]);
        },
    };
}
