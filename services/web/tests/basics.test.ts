// Tests of the small files of core/.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { runEach } from '../core/bulk';
import { encodeRequest } from '../core/request';
import { allows } from '../core/rights';
import { consoleLink, matchRoute } from '../core/route';
import { mergeTasks, outcomeOf, parseUpid } from '../core/task';
import { scaleBytes, splitDuration } from '../core/units';

test('a route decodes its parameters and needs all mandatory ones', () => {
    equal(matchRoute('/node/:node/:tab?', '/node/a%20b'), { node: 'a b' });
    equal(matchRoute('/node/:node/:tab?', '/node/%/tasks/'), { node: '%', tab: 'tasks' });
    equal(
        ['/node', '/nodes/a', '/node/a/b/c'].map((path) => matchRoute('/node/:node/:tab?', path)),
        [null, null, null],
    );
});

test('an old console link leads to the console', () => {
    const links = ['console=kvm&vmid=100&node=a', 'console=shell&node=a', 'console=lxc&vmid=../x', ''];
    equal(
        links.map((link) => consoleLink(new URLSearchParams(link))),
        ['/guest/100/console', '/node/a/shell', null, null],
    );
});

test('a request escapes its path and encodes booleans and lists', () => {
    const params = { id: 'a/b', on: false, list: [1, 2], none: undefined };
    equal(encodeRequest('GET /x/{id}', params, 'local').url, '/api2/json/x/a%2Fb?on=0&list=1&list=2');
    equal(String(encodeRequest('PUT /x', { text: '' }, 'local').body), 'text=');
});

test('the nearest path decides a privilege, and only a propagating one holds below', () => {
    const held = { '/': { A: 1, B: 0 }, '/vms/100': { C: 0 } };
    equal(
        [allows(held, '/vms/101', 'A'), allows(held, '/', 'B'), allows(held, '/vms/100', 'C')],
        [true, true, true],
    );
    equal(
        [allows(held, '/vms/101', 'B'), allows(held, '/vms/100', 'A'), allows({}, '/vms', 'A')],
        [false, false, false],
    );
});

test('a late report does not make a finished task run again', () => {
    const task = parseUpid('UPID:n1:00000001:00000002:000000FF:qmstart:100:admin@pve:')!;
    equal(
        [task.node, task.starttime, task.id, parseUpid('UPID:n1'), parseUpid(null)],
        ['n1', 255, '100', null, null],
    );
    equal(mergeTasks([{ ...task, status: 'OK' }], [{ ...task, status: 'running' }], 5)[0].status, 'OK');
    equal(outcomeOf('OK', 1), 'warning');
    equal(
        [undefined, 'OK', 'WARNINGS: 1', 'no space'].map((status) => outcomeOf(status)),
        ['running', 'ok', 'warning', 'failed'],
    );
});

test('sizes and durations take the largest unit that fits', () => {
    equal([scaleBytes(1023).unit, scaleBytes(1536)], ['B', { value: 1.5, digits: 1, unit: 'KiB' }]);
    equal(
        [splitDuration(90061), splitDuration(0)],
        [
            [
                [1, 'days'],
                [1, 'hours'],
            ],
            [[0, 'seconds']],
        ],
    );
});

test('a bulk action runs four at a time and reports each failure', async () => {
    let running = 0;
    let most = 0;
    const failures = await runEach([1, 2, 3, 4, 5, 6, 7], 4, async (item) => {
        most = Math.max(most, ++running);
        await Promise.resolve();
        running--;
        if (item % 3 === 0) throw `no ${item}`;
    });
    equal(
        [most, failures],
        [
            4,
            [
                { item: 3, error: 'no 3' },
                { item: 6, error: 'no 6' },
            ],
        ],
    );
});
