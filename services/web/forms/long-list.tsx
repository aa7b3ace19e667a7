// Shows the first items of a list that may be long, and more of them on request.
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { Button } from '../ui/button';
import { t } from '../texts/forms';

const MORE_ITEMS = 200;

export function LongList<T>(props: {
    items: T[];
    first: number;
    children: (shown: T[]) => ComponentChildren;
}) {
    const [limit, setLimit] = useState(props.first);
    const left = props.items.length - limit;
    return (
        <>
            {props.children(props.items.slice(0, limit))}
            {left > 0 && (
                <div>
                    <Button onClick={() => setLimit(limit + MORE_ITEMS)}>
                        {t('showMore', { count: left })}
                    </Button>
                </div>
            )}
        </>
    );
}
