// Tests of the addresses of sites, of mappings, and of recovery plans.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { withPair } from '../core/pairs';
import { resultsOfSiteLog } from '../core/progress';
import { joinGroups, obstacleOf, spreadGroups, stateOfStep } from '../core/recovery';
import { hasSystemRights } from '../core/rights';
import { apiUrl, siteOfMethod, splitAddress } from '../core/site';
import { markOverruled } from '../core/task';

test('an address belongs to the site that it names, or else to the current one', () => {
    equal(splitAddress('/site/b/guest/100?x=1', 'c'), ['b', '/guest/100?x=1']);
    equal(splitAddress('/site/b', 'local'), ['b', '/']);
    equal(splitAddress('/site/local/guests', 'b'), ['local', '/guests']);
    equal(splitAddress('/guest/100', 'b'), ['b', '/guest/100']);
    equal(splitAddress('/site/b_c/guests', 'local'), ['local', '/site/b_c/guests']);
});

test('the account and the session stay local', () => {
    equal(splitAddress('/site/b/me/password', 'b'), ['local', '/me/password']);
    equal(siteOfMethod('DELETE /access/ticket', 'b'), 'local');
    equal(siteOfMethod('POST /cluster/sites/move', 'b'), 'local');
    equal(siteOfMethod('GET /access/users', 'b'), 'b');
});

test('a path cannot leave the API of its site', () => {
    const attempt = (path: string) => {
        try {
            return apiUrl('b', path);
        } catch {
            return 'refused';
        }
    };
    equal(attempt('/nodes/n'), '/api2/json/sites/b/api/nodes/n');
    for (const path of ['/../../c/api/x', '/nodes/%2e%2E/../x', '/..\\x']) equal(attempt(path), 'refused');
});

test('rights and tasks of a site do not count for another', () => {
    equal(hasSystemRights({ '/sites/b': { 'Sys.Audit': 1 } }), false);
    const task = {
        upid: '',
        node: 'n',
        id: '100',
        user: 'u',
        starttime: 1,
        type: 'qmshutdown',
        status: 'timeout',
    };
    equal(markOverruled([task, { ...task, type: 'qmstop', site: 'b' }])[0].status, 'timeout');
    const results = resultsOfSiteLog([
        'b/100: OK, nothing to do',
        'c/100: locked: backup',
        'TASK ERROR: 1 failed',
    ]);
    equal(Object.fromEntries(results), { 'b/100': 'OK', 'c/100': 'locked: backup' });
});

test('a change of one pair keeps the others', () => {
    equal(withPair('a:x,rest', 'b', 'y'), 'a:x,rest,b:y');
    equal(withPair('a:x,rest', 'a', ''), 'rest');
    equal(withPair('a:x,rest', '', 'z'), 'a:x,z');
});

test('groups keep their order and close their gaps', () => {
    const { group0, group1, group10 } = spreadGroups(joinGroups({ group10: 'tag=b', group2: 'tag=a' }));
    equal([group0, group1, group10], ['tag=a', 'tag=b', '']);
});

test('an unfinished run can be repeated', () => {
    equal(obstacleOf({ place: 'here', result: 'ok' }, 'move'), 'allHere');
    equal(obstacleOf({ place: 'here', result: 'interrupted' }, 'move'), undefined);
});

test('the steps of a guest follow from its current one', () => {
    const steps = ['stop', 'restore', 'start'];
    const states = (result: string, state: string, step?: string, ...done: string[]) =>
        steps.map((one) => stateOfStep({ steps, result }, { state, step, done }, one) ?? '-').join(' ');
    equal(states('running', 'waiting'), 'waiting waiting waiting');
    equal(states('running', 'working', 'restore', 'stop'), 'ok working waiting');
    equal(states('interrupted', 'working', 'restore', 'stop'), 'ok interrupted waiting');
    equal(states('ok', 'ok', 'restore', 'restore'), '- ok -');
    equal(states('failed', 'failed', 'stop'), 'failed waiting waiting');
});
