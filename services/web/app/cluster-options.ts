// The options of the cluster that change the page: consent text, language, notes and tag colours.
import { computed, signal } from '@preact/signals';
import { decodeConsent } from '../core/consent';
import { matchLanguage } from '../core/language';
import { parseTagStyle } from '../core/tag-style';
import { catalogues } from '../texts/languages';
import { call, request } from './api';
import { chosenLanguage } from './settings';

const options = signal<{ description?: string; 'tag-style'?: unknown }>({});

export const consentText = signal('');
export const clusterNotes = computed(() => options.value.description ?? '');
export const tagStyle = computed(() => parseTagStyle(options.value['tag-style']));

/** Needs no login. Never throws: the page works without these options. */
export async function readLoginOptions(): Promise<void> {
    const answer = await call('GET /cluster/login-options', {}).catch(() => undefined);
    if (!answer) return;
    consentText.value = decodeConsent(answer['consent-text'] ?? '');
    chosenLanguage.suggest(matchLanguage([answer.language ?? ''], Object.keys(catalogues)));
}

/** Never throws. */
export async function readClusterOptions(): Promise<void> {
    void readLoginOptions();
    options.value = await request<object>('GET /cluster/options').catch(() => options.peek());
}
