// Tests of core/wording.ts.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { readDryPrune } from '../core/wording';

test('the log of a dry prune counts only if its list is complete', () => {
    const [line, sum] = ['would remove vm/100/2026-01-31T12:00:00Z', 'would remove 1 of 4 snapshots'];
    equal(readDryPrune([line, sum, 'TASK OK']), { removed: ['vm/100/2026-01-31T12:00:00Z'], total: 4 });
    equal(readDryPrune([line]), undefined);
    equal(readDryPrune([sum]), undefined);
});
