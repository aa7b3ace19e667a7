// Tests of core/wording.ts.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { matchSentence } from '../core/wording';

test('a sentence of the server is found among templates, with its values', () => {
    const templates = {
        rule: 'rule {{pos}} of {{file}} ({{rule}})',
        short: 'rule {{pos}} of {{file}}',
        off: 'it is off.',
    };
    equal(matchSentence(templates, 'rule 2 of 100.fw (IN SSH(ACCEPT))'), {
        key: 'rule',
        values: { pos: '2', file: '100.fw', rule: 'IN SSH(ACCEPT)' },
    });
    equal(
        ['rule 2 of host.fw', 'it is off.', 'it is offs'].map((text) => matchSentence(templates, text)?.key),
        ['short', 'off', undefined],
    );
});
