// The search in the top bar. It loads its index on first use.
import { signal } from '@preact/signals';
import { useRef, useState } from 'preact/hooks';
import { go } from '../app/router';
import { Icon } from '../ui/icon';
import { useKeys } from '../ui/keys';
import { notifyStalePage } from '../ui/notices';
import { t } from '../texts/frame';
import type { Hit } from './search-hits';

const finder = signal<((text: string) => Hit[]) | undefined>(undefined);

function loadFinder(): Promise<unknown> {
    return import('./search-hits').then((module) => (finder.value = module.findHits), notifyStalePage);
}

function findHits(text: string): Hit[] {
    return finder.value?.(text) ?? [];
}

export function Search() {
    const input = useRef<HTMLInputElement>(null);
    const [text, setText] = useState('');
    const [chosen, setChosen] = useState(0);
    const focus = () => input.current!.focus();
    useKeys({ '/': focus, 'Ctrl+k': focus, '?': () => go('/keys') });
    const hits = findHits(text.trim());
    const leave = (hit?: Hit) => {
        document.getElementById('content')!.focus();
        hit?.run();
    };
    const type = (value: string) => {
        setText(value);
        setChosen(0);
    };
    const onKeyDown = (event: KeyboardEvent) => {
        const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
        if (event.isComposing) return;
        if (step && hits.length) setChosen((chosen + step + hits.length) % hits.length);
        else if (event.key === 'Enter' && !finder.value)
            void loadFinder().then(() => leave(findHits(text.trim())[0]));
        else if (event.key === 'Enter') leave(hits[chosen]);
        else if (event.key === 'Escape') leave();
        else return;
        event.preventDefault();
    };
    return (
        <div class="search" role="search">
            <Icon name="find" />
            <input
                ref={input}
                role="combobox"
                autocomplete="off"
                autocapitalize="none"
                aria-label={t('search')}
                aria-expanded={hits.length > 0}
                aria-controls="hits"
                aria-activedescendant={hits[chosen] && `hit-${chosen}`}
                placeholder={t('search')}
                value={text}
                onInput={(event) => type(event.currentTarget.value)}
                onFocus={loadFinder}
                onBlur={() => type('')}
                onKeyDown={onKeyDown}
            />
            <kbd class="desktop" aria-hidden="true">
                /
            </kbd>
            <Hits hits={hits} chosen={chosen} open={leave} />
        </div>
    );
}

function Hits({ hits, chosen, open }: { hits: Hit[]; chosen: number; open: (hit: Hit) => void }) {
    const keepFocus = (event: Event) => event.preventDefault();
    return (
        <div id="hits" role="listbox" aria-label={t('search')} hidden={!hits.length} onMouseDown={keepFocus}>
            {hits.map((hit, index) => (
                <div
                    id={`hit-${index}`}
                    role="option"
                    aria-selected={index === chosen}
                    ref={
                        index === chosen
                            ? (option) => option?.scrollIntoView({ block: 'nearest' })
                            : undefined
                    }
                    onClick={() => open(hit)}
                >
                    {hit.icon}
                    <span class="grow ellipsis">{hit.label}</span>
                    <span class="muted">{hit.detail}</span>
                </div>
            ))}
        </div>
    );
}
