// The search field. It loads the index at first use, and puts text into the page only as text nodes.
'use strict';
(() => {
    const RESULTS_MAX = 30;
    const EXCERPT_LENGTH = 150;
    const FILLERS = ['how', 'i', 'me', 'my', 'myself', 'our', 'we', 'why']; // a question has them, and its answer does not
    const base = document.currentScript.src;
    const form = document.querySelector('.search');
    const field = form.querySelector('input');
    const panel = form.querySelector('.results');
    const status = panel.querySelector('p');
    const list = panel.querySelector('ol');
    let loading;

    function toSections([path, page, sections]) {
        const { passages } = window.manualIndex;
        const texts = sections.map(([anchor, title, numbers]) => [anchor, title, numbers.map((at) => passages[at]).join(' ')]);
        return texts.map(([anchor, title, text]) => ({
            address: new URL(anchor ? `${path}#${anchor}` : path, base).href,
            page,
            title,
            text,
            lower: { page: page.toLowerCase(), title: title.toLowerCase(), text: text.toLowerCase() },
            weight: (anchor ? 0 : 6) + (/^(tutorial|guides)\//.test(path) ? 8 : 0) - (/^internals\//.test(path) ? 8 : 0),
        }));
    }

    /** Resolves to the sections, or to null if the index cannot be loaded. The next call then tries again. */
    function loadIndex() {
        loading ??= new Promise((resolve) => {
            const script = document.createElement('script');
            script.src = new URL('search-index.js', base).href;
            script.onload = () => resolve(window.manualIndex.pages.flatMap(toSections));
            script.onerror = () => {
                loading = undefined;
                script.remove();
                resolve(null);
            };
            document.head.append(script);
        });
        return loading;
    }

    /** A word matches only at the start of a word. "net0" also finds "net[n]", and "-" also finds "_". */
    function patternOf(word) {
        const literal = word.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&').replace(/[-_]/g, '[-_]');
        const numbered = literal.replace(/(?<=[a-z])\d+$/, '(?:$&|\\[n\\])');
        return (/^[a-z0-9]/.test(word) ? '(?<![a-z0-9])' : '') + numbered;
    }

    function parseQuery(typed) {
        const all = typed.toLowerCase().replace(/\w+n['’]t\b/g, 'not').split(/\s+/);
        const telling = all.filter((word) => !FILLERS.includes(word));
        const patterns = (telling.length > 0 ? telling : all).map((word) => patternOf(word.replace(/^--(?=.)/, '')));
        return {
            words: patterns.map((pattern) => new RegExp(pattern)),
            phrase: new RegExp(`${patterns.join(' ')}(?:s|ing)?(?![a-z])`, 'g'),
            anyWord: new RegExp(`(${patterns.join('|')})`, 'i'),
        };
    }

    /** Returns 0 unless each word occurs. More words in the title always rank higher. */
    function rank({ lower, weight }, { words, phrase }) {
        const others = words.filter((word) => !word.test(lower.title));
        const inPage = others.filter((word) => word.test(lower.page));
        if (!others.every((word) => inPage.includes(word) || word.test(lower.text))) return 0;
        const inTitle = lower.title.match(phrase)?.[0];
        const titleRank = 200 * (words.length - others.length) + (inTitle ? 15 + (15 * inTitle.length) / lower.title.length : 0);
        const mentions = Math.min(lower.text.match(phrase)?.length ?? 0, 4);
        const textRank = mentions && (words.length > 1 ? 12 : 2) + mentions;
        return 10 + titleRank + textRank + (titleRank ? 10 : 2) * Math.min(inPage.length, 3) + weight;
    }

    function element(tag, ...children) {
        const made = document.createElement(tag);
        made.append(...children);
        return made;
    }

    function marked(text, anyWord) {
        return text.split(anyWord).map((part, index) => (index % 2 ? element('mark', part) : part));
    }

    function excerpt(text, anyWord) {
        const found = text.search(anyWord);
        const start = found < EXCERPT_LENGTH / 2 ? 0 : text.lastIndexOf(' ', found - 30) + 1;
        const end = start + EXCERPT_LENGTH;
        return (start ? '… ' : '') + text.slice(start, end) + (end < text.length ? ' …' : '');
    }

    function resultItem(section, anyWord) {
        const link = element(
            'a',
            element('b', ...marked(section.title, anyWord)),
            element('small', section.page === section.title ? '' : section.page),
            element('span', ...marked(excerpt(section.text, anyWord), anyWord)),
        );
        link.href = section.address;
        return element('li', link);
    }

    function showResults(sections, typed) {
        const query = parseQuery(typed);
        const found = sections
            .map((section) => ({ section, rank: rank(section, query) }))
            .filter((result) => result.rank > 0)
            .sort((a, b) => b.rank - a.rank);
        list.replaceChildren(...found.slice(0, RESULTS_MAX).map(({ section }) => resultItem(section, query.anyWord)));
        panel.scrollTop = 0;
        if (found.length === 0) status.textContent = `No section contains “${typed}”.`;
        else if (found.length > RESULTS_MAX) status.textContent = `The best ${RESULTS_MAX} of ${found.length} sections`;
        else status.textContent = found.length === 1 ? '1 section' : `${found.length} sections`;
    }

    async function search() {
        const typed = field.value.trim();
        panel.hidden = !typed;
        list.replaceChildren();
        if (!typed) return;
        status.textContent = 'Searching …';
        const sections = await loadIndex();
        if (typed !== field.value.trim()) return;
        if (sections) showResults(sections, typed);
        else status.textContent = 'Cannot load the search index. Type again to retry.';
    }

    function onKey(event) {
        const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
        if (event.key === 'Escape' && !panel.hidden) {
            event.preventDefault();
            field.focus();
            panel.hidden = true;
        } else if (step) {
            event.preventDefault();
            panel.hidden = !field.value.trim();
            const stops = [field, ...list.querySelectorAll('a')];
            stops[stops.indexOf(document.activeElement) + step]?.focus();
        }
    }

    field.addEventListener('focus', loadIndex);
    field.addEventListener('input', search);
    field.addEventListener('click', search);
    form.addEventListener('keydown', onKey);
    form.addEventListener('submit', async (event) => {
        event.preventDefault();
        await search();
        list.querySelector('a')?.click();
    });
    list.addEventListener('click', (event) => (panel.hidden = !event.ctrlKey && !event.metaKey));
    for (const type of ['pointerdown', 'focusin'])
        addEventListener(type, (event) => (panel.hidden ||= !form.contains(event.target)));
    addEventListener('keydown', (event) => {
        if (event.key !== '/' || event.target === field || event.ctrlKey || event.metaKey) return;
        event.preventDefault();
        field.focus();
        field.select();
    });
})();
