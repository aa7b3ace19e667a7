// Says in a form that the nodes cannot download the image of its members.
import { useState } from 'preact/hooks';
import { call, describeError } from '../../app/api';
import { resourcesOf } from '../../app/resources';
import { may } from '../../app/rights';
import { useLookups } from '../../app/use-api';
import type { FormNote } from '../../forms/use-form';
import { t as common } from '../../texts/common';
import { t } from '../../texts/gallery';
import { findRefusedSource, refusalNote } from '../storage/download-allow';

interface Obstacle {
    reason: string;
    /** The address that downloads may not reach. */
    refused?: string;
}

/** A volume, or an image that the node has, needs no download. */
async function findObstacle(kind: string, image: string): Promise<Obstacle | undefined> {
    const node = resourcesOf('node').find(({ status }) => status === 'online')?.node;
    if (!node || !may('GET /nodes/{node}/images/check')) return undefined;
    const listed = (await call('GET /nodes/{node}/images', { node })).find(
        (row) => row.id === image && row.kind === kind,
    );
    if (!listed || listed.volid) return undefined;
    try {
        await call('GET /nodes/{node}/images/check', { node, image, kind: listed.kind });
        return undefined;
    } catch (error) {
        return {
            reason: describeError(error),
            refused: await findRefusedSource(node, image, listed.kind === 'ct'),
        };
    }
}

/** The note blocks the form, because each member would fail for the same cause. */
export function useDownloadNote(): (kind: string, image: string) => FormNote | undefined {
    const [round, setRound] = useState(0);
    const lookUp = useLookups((key) => {
        const [, kind, image] = key.split(' ');
        return findObstacle(kind, image);
    });
    return (kind, image) => {
        const obstacle = lookUp(`${round} ${kind} ${image}`)?.data;
        if (!obstacle) return undefined;
        const run = () => setRound(round + 1);
        if (obstacle.refused) return { ...refusalNote(obstacle.refused, run), blocks: true, leads: true };
        const text = t('offline', { reason: obstacle.reason });
        return { tone: 'bad', blocks: true, leads: true, text, cure: { label: common('retry'), run } };
    };
}
