// Says the server's texts in the user's language. An answer brings the code and the values of its texts.
import { fillIn, numberValues, type Texts } from '../core/language';
import { textsArrived, translation } from '../words/words';

export interface Coded {
    code: string;
    values?: string[];
    /** Precedes the sentence in every language, such as the place in a file. */
    before?: string;
}

const KNOWN_MAX = 2000;
const known = new Map<string, Coded>();

/** The page loads the part `messages` of a catalogue only when it first needs a text of it. */
const areaOf = (area: string): Partial<Texts> => translation(area, 'messages')();

/** Remembers the codes of an answer, and waits for their translations. */
export async function learnCodes(codes: Record<string, Coded> | undefined): Promise<void> {
    if (!codes) return;
    if (known.size > KNOWN_MAX) known.clear();
    for (const [text, coded] of Object.entries(codes)) known.set(text, coded);
    areaOf('messages');
    await textsArrived();
}

/** Translates a fixed English word or phrase of the server, such as the name of a kind of object. */
export function sayTerm(english: string): string {
    const phrases = areaOf('phrases');
    return Object.hasOwn(phrases, english) ? phrases[english]! : english;
}

/** Returns undefined if the language lacks the code; English always does, because the server's text is at hand. */
export function sayCoded(area: string, { code, values = [], before = '' }: Coded, node = '') {
    const texts = areaOf(area);
    if (!Object.hasOwn(texts, code)) return undefined;
    return before + fillIn(texts[code]!, { ...numberValues(values), node }, sayTerm);
}

/** Translates a text of an answer. A text without a code stays as it is. */
export function say(text: string): string {
    const coded = known.get(text);
    return (coded && sayCoded('messages', coded)) ?? text;
}
