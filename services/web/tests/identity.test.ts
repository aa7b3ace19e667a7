// Tests of what belongs to a guest and not to its id, and of changes that meet those of a colleague.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { overruledEdits } from '../core/form-request';
import { completeRow, identityKey, isReplaced } from '../core/resource';
import { editTags, sameTags } from '../core/tags';
import { tasksOfPresentGuest } from '../core/task';

test('a later guest with the same id is another guest', () => {
    const [old, moved, next, unknown] = [
        { identity: 'a' },
        { identity: 'a', node: 'n2' },
        { identity: 'b' },
        {},
    ].map((row) => completeRow({ id: 'qemu/410', ...row }));
    equal(
        [moved, next, unknown, undefined].map((now) => isReplaced(old, now)),
        [false, true, false, false],
    );
    equal(
        [moved, next].map((now) => identityKey(now) === identityKey(old)),
        [true, false],
    );
});

test('the tasks of a guest end at the deletion of its predecessor', () => {
    const kept = (...types: string[]) =>
        tasksOfPresentGuest(
            types.map((word) => {
                const [type, status = 'OK'] = word.split(':');
                return { upid: word, node: 'n', user: 'u', starttime: 0, type, status };
            }),
        ).length;
    equal(kept('qmstart', 'qmcreate', 'vzdestroy', 'vzcreate'), 2);
    equal(kept('qmdestroy:protected', 'qmcreate'), 2);
    equal(kept('qmstart', 'binrestore', 'qmdestroy', 'qmcreate', 'qmdestroy', 'qmcreate'), 4);
});

test('a draft conflicts only with a different change of the same setting', () => {
    const base = { description: 'old', net0: 'tag=1', tags: '' };
    const edits = { description: 'mine', 'net0.tag': '2', tags: 'a' };
    equal(overruledEdits(edits, base, { ...base, cores: '2' }), []);
    equal(overruledEdits(edits, base, { description: 'theirs', net0: 'tag=3', tags: 'a' }), [
        'description',
        'net0',
    ]);
});

test('a tag is removed in any case, unless it exists in both', () => {
    equal(editTags(['batch', 'web'], ['db'], ['Batch']), ['web', 'db']);
    equal(editTags(['batch', 'Batch'], [], ['Batch']), ['batch']);
    equal([sameTags(['B', 'a'], ['a', 'b']), sameTags(['a'], ['a', 'b'])], [true, false]);
});
