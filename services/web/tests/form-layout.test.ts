// Tests of the pure code behind designed forms.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { findOption, searchOptions } from '../core/choice';
import { addsToLabel, joinParts, splitInputs, spreadParts } from '../core/form-layout';
import { restoring } from '../core/form-request';
import type { Fields } from '../core/schema';

test('a search finds all words, and puts beginnings first', () => {
    const options = [
        { value: 'a', label: 'Old Linux', detail: 'Intel' },
        { value: 'l26', label: 'Linux' },
        { value: 'b', label: 'Windows', detail: 'Intel' },
    ];
    const values = (text: string) => searchOptions(options, text).map(({ value }) => value);
    equal([values('lin'), values('intel LIN'), values('')], [['l26', 'a'], ['a'], ['a', 'l26', 'b']]);
    equal([findOption(options, 'Linux')?.value, findOption(options, 'Lin')], ['l26', undefined]);
});

test('at most eight inputs are in sight, and the required ones among them', () => {
    const [visible, advanced] = splitInputs(
        [...'abcdefghijk'],
        (name) => name !== 'a',
        (name) => name === 'k',
    );
    equal([visible.join(''), advanced.join('')], ['bcdefghk', 'aij']);
});

test('help that repeats its label is dropped', () => {
    equal(addsToLabel('Name of the guest.', 'Name'), false);
    equal(addsToLabel('Number of cores.', 'Cores'), false);
    equal(addsToLabel('Refuse to delete the guest and its disks.', 'Protection'), true);
});

test('a spread property string changes only when a part does', () => {
    const parts: Fields = { file: { type: 'string', defaultKey: true }, ssd: { type: 'boolean' } };
    const values = {
        scsi1: 'ssd=1,file=a',
        ...spreadParts('scsi1', 'ssd=1,file=a', parts),
        'scsi10.ssd': '0',
    };
    equal(joinParts('scsi1', values, parts), 'ssd=1,file=a');
    equal(joinParts('scsi1', { ...values, 'scsi1.ssd': '' }, parts), 'a');
});

test('an undo restores side effects, and never deletes an unused disk', () => {
    const [text, slot] = [{ type: 'string' }, { type: 'string', maxIndex: 9 }] as const;
    const fields: Fields = { boot: text, delete: text, digest: text, scsi: slot, unused: slot };
    const before = { boot: 'order=scsi0;net0', scsi0: 'a:b', digest: '1' };
    const now = { boot: 'order=net0', unused0: 'a:b', digest: '2' };
    equal(restoring(fields, before, now), { boot: 'order=scsi0;net0', scsi0: 'a:b' });
});
