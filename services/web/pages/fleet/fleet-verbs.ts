// The actions on a fleet. The list and the page of a fleet both show them.
import { call } from '../../app/api';
import { go, path } from '../../app/router';
import { titleOf, type Fleet } from '../../core/fleet';
import type { Params } from '../../core/request';
import { noteChange, runChange } from '../../forms/data';
import type { Method } from '../../gen/api';
import { t as common } from '../../texts/common';
import { t } from '../../texts/fleets';
import { t as forms } from '../../texts/forms';
import { confirm } from '../../ui/dialog';
import type { IconName } from '../../ui/icon';
import { bound, previewed, previewedRemoval } from '../../ui/preview';

export interface Verb {
    name: string;
    icon: IconName;
    label: string;
    method: Method;
    applies: (row: Fleet) => boolean;
    run: (row: Fleet) => void;
}

const isPlain = ({ type }: Fleet) => type === 'plain';
const isPool = ({ type }: Fleet) => type === 'desktop';
const hasWorkers = (row: Fleet) => row.type === 'kubernetes' && row['part-of'] !== row.fleet;
const isPaused = ({ status }: Fleet) => status === 'paused';

export const listOf = (row: Fleet) => (isPool(row) ? '/desktop-pools' : '/fleets');

function send(
    row: Fleet,
    verb: 'update' | 'rollback' | 'pause' | 'resume',
    label: string,
    params?: Params,
): void {
    const answer = call(`POST /cluster/fleets/{fleet}/${verb}`, { ...params, fleet: row.fleet });
    void runChange(`${label} · ${titleOf(row)}`, answer.finally(noteChange));
}

export const resume = (row: Fleet) => send(row, 'resume', t('resume'));

async function rollBack(row: Fleet): Promise<void> {
    const { fleet } = row;
    const verb = t('rollBack');
    const calls = [(more: Params) => call('POST /cluster/fleets/{fleet}/rollback', { ...more, fleet })];
    const text = t('aboutRollback', { version: row['previous-version'] ?? 0 });
    const title = `${verb} · ${titleOf(row)}`;
    const preview = previewed({ calls, name: fleet });
    if (await confirm({ title, verb, text, ...preview })) send(row, 'rollback', verb, bound(preview));
}

export function fleetVerbs(): Verb[] {
    const open =
        (action: string) =>
        ({ fleet }: Fleet) =>
            go(`/fleets/${fleet}?action=${action}`);
    // prettier-ignore
    return [
        { name: 'scale', icon: 'expand', label: t('scale'), method: 'POST /cluster/fleets/{fleet}/scale', applies: isPlain, run: open('scale') },
        { name: 'update', icon: 'restart', label: t('update'), method: 'POST /cluster/fleets/{fleet}/update', applies: (row) => isPlain(row) || hasWorkers(row), run: open('update') },
        { name: 'publish', icon: 'upload', label: t('publish'), method: 'POST /cluster/fleets/{fleet}/update', applies: isPool, run: (row) => send(row, 'update', t('publish')) },
        { name: 'schedule', icon: 'history', label: t('schedule'), method: 'PUT /cluster/desktops/{fleet}', applies: isPool, run: open('schedule') },
        { name: 'edit', icon: 'edit', label: common('edit'), method: 'PUT /cluster/fleets/{fleet}', applies: (row) => isPlain(row) || isPool(row), run: open('edit') },
        { name: 'source', icon: 'template', label: t('changeSource'), method: 'POST /cluster/fleets/{fleet}/update', applies: isPool, run: open('update') },
        { name: 'rollback', icon: 'history', label: t('rollBack'), method: 'POST /cluster/fleets/{fleet}/rollback', applies: (row) => Boolean(row['previous-version']), run: (row) => void rollBack(row) },
        { name: 'pause', icon: 'pause', label: t('pause'), method: 'POST /cluster/fleets/{fleet}/pause', applies: (row) => !isPaused(row), run: (row) => send(row, 'pause', t('pause')) },
        { name: 'resume', icon: 'play', label: t('resume'), method: 'POST /cluster/fleets/{fleet}/resume', applies: isPaused, run: resume },
    ];
}

export type Deletion = ReturnType<typeof previewedRemoval> & { text?: string };

/** It forces the deletion only if the list has shown desktops in use. The preview names them. */
export function deletionOf({ fleet, 'in-use': count }: Fleet): Deletion {
    return previewedRemoval(fleet, (params) =>
        call('DELETE /cluster/fleets/{fleet}', { ...params, fleet, force: count ? 1 : 0 }),
    );
}

/** Asks, and leaves for the list once the server has accepted the deletion. */
export async function deleteShown(name: string, deletion: Deletion, list: string): Promise<void> {
    if (!(await confirm({ title: forms('deleteQuestion', { name }), verb: common('delete'), ...deletion })))
        return;
    const shown = path.peek();
    const answer = deletion.call().then((task) => {
        if (path.peek() === shown) go(list);
        return task;
    });
    await runChange(`${common('delete')} · ${name}`, answer, undefined, forms('deleted', { name }));
}
