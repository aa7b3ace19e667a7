// Translates sentences of the server that come without a code: the steps of Explain, and the titles of notifications.
import { matchSentence } from '../core/wording';
import { t } from '../texts/sentences';
import { say } from './messages';

/** A value of a sentence may be a sentence too. An unknown one stays as it is. */
export function saySentence(text: string): string {
    const found = say(text) === text && matchSentence(t.english as Record<string, string>, text);
    if (!found) return say(text);
    const values = Object.entries(found.values).map(([name, value]) => [
        name,
        name === 'inner' ? saySentence(value) : value,
    ]);
    return t(found.key as Parameters<typeof t>[0], Object.fromEntries(values));
}
