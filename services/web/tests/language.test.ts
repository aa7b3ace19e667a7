import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { fillIn, findText, matchLanguage, numberValues } from '../core/language';

test('the rules of the language choose a plural form', () => {
    const texts = { disks_one: 'one', disks_few: 'few', disks_other: 'other' };
    const forms = (language: string) =>
        [1, 2, 21, 25].map((count) => findText(texts, language, 'disks', count));
    equal(forms('ru'), ['one', 'few', 'one', 'other']);
    equal(forms('en'), ['one', 'other', 'other', 'other']);
    equal(forms('ko'), ['other', 'other', 'other', 'other']);
    equal(findText(texts, 'en', 'constructor'), undefined);
});

test('only a term is translated, and a value is never read as a placeholder', () => {
    const values = numberValues(['pool', 'pool', '{{1}} $&']);
    equal(
        fillIn('{{1, term}} {{2}} {{3}}', values, (term) => term.toUpperCase()),
        'POOL pool {{1}} $&',
    );
});

test('a browser or the cluster names the language', () => {
    const wishes = [['fr', 'de-AT'], ['kr'], ['pt_BR'], ['en-GB', 'ko'], ['pt-PT'], ['']];
    equal(
        wishes.map((tags) => matchLanguage(tags, ['de', 'en', 'ko', 'pt-BR']) ?? ''),
        ['de', 'ko', 'pt-BR', 'en', '', ''],
    );
});
