// Loads a component when it is first shown.
import { signal } from '@preact/signals';
import type { ComponentType } from 'preact';
import { t } from '../texts/common';
import { textsArrived } from '../words/words';
import { Button } from './button';
import { notifyStalePage } from './notices';
import { Empty, Skeleton } from './parts';

/**
 * lazy(() => import('./chart')) stands for the default export of that file. Call it outside of components.
 * A quiet part takes no space until it has loaded.
 */
export function lazy<Props extends object>(
    load: () => Promise<{ default: ComponentType<Props> }>,
    { quiet = false } = {},
) {
    const state = signal<{ default: ComponentType<Props> } | 'failed' | undefined>(undefined);
    let started = false;
    return function Lazy(props: Props) {
        if (!started) {
            started = true;
            load().then(
                (module) => textsArrived().then(() => (state.value = module)),
                (error) => {
                    console.warn(error);
                    if (quiet) notifyStalePage();
                    else state.value = 'failed';
                },
            );
        }
        const module = state.value;
        if (module === 'failed') return <StalePage />;
        return module ? <module.default {...props} /> : !quiet && <Skeleton />;
    };
}

/** After an upgrade, an old page asks for files that are gone. */
function StalePage() {
    return (
        <Empty title={t('stalePage')}>
            <Button kind="main" onClick={() => location.reload()}>
                {t('reloadPage')}
            </Button>
        </Empty>
    );
}
