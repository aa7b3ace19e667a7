// Tests of core/wording.ts.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { matchSentence, readDryPrune } from '../core/wording';

test('the log of a dry prune counts only if its list is complete', () => {
    const [line, sum] = ['would remove vm/100/2026-01-31T12:00:00Z', 'would remove 1 of 4 snapshots'];
    equal(readDryPrune([line, sum, 'TASK OK']), { removed: ['vm/100/2026-01-31T12:00:00Z'], total: 4 });
    equal(readDryPrune([line]), undefined);
    equal(readDryPrune([sum]), undefined);
});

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
