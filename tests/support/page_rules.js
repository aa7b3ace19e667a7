// The rules that hold for every place of the web page. This is the body of a function that returns the violations.
// Its argument lists the values of the API's enums; without it, the rule on such values is left out.
const [apiValues] = arguments;
const TABS_MAX = 10;
const ROWS_MAX = 2;
/** A longer run without a blank is a key or an address, which may break anywhere. */
const WORD_MAX = 28;
/** These hold commands, logs and names of the API on purpose. */
const VERBATIM = 'pre, code, kbd, textarea, .xterm';

const shown = (selector) => [...document.querySelectorAll(selector)].filter((one) => one.checkVisibility());

function textNodes() {
    const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
    const nodes = [];
    while (walker.nextNode()) nodes.push(walker.currentNode);
    return nodes.filter(({ parentElement }) => parentElement.checkVisibility() && !parentElement.closest(VERBATIM));
}

function lineCount(node, start, end) {
    const range = document.createRange();
    range.setStart(node, start);
    range.setEnd(node, end);
    return new Set([...range.getClientRects()].filter((box) => box.width > 0).map((box) => Math.round(box.top))).size;
}

/** A line may end after a hyphen or a slash, but not between two letters or digits. */
function brokenWords() {
    const breaks = (node, run) =>
        [...run[0].matchAll(/[A-Za-z0-9]{2,}|\p{Script=Hangul}{2,}/gu)].some(
            (word) => lineCount(node, run.index + word.index, run.index + word.index + word[0].length) > 1);
    return textNodes()
        .filter((node) => lineCount(node, 0, node.length) > 1)
        .flatMap((node) => [...node.data.matchAll(/\S+/g)].filter((run) => run[0].length <= WORD_MAX && breaks(node, run)))
        .map(([word]) => `the word "${word}" breaks`);
}

function choiceLists() {
    const lists = [
        ...shown('select').map((list) => [list, [...list.options].map((option) => option.text)]),
        ...shown('.picker-list').map((list) => [list, [...list.children].map((option) => option.innerText)]),
        ...shown('.input-choices, .input-radios').map((list) =>
            [list.closest('fieldset'), [...list.querySelectorAll('label')].map((label) => label.innerText.split('\n')[0])]),
    ];
    return lists.map(([list, labels]) => [list.name || list.ariaLabel, labels.map((label) => label.trim())]);
}

function repeatedChoices() {
    const plain = (label) => label.replace(/\s*\((default|기본값)\)$/, '').toLowerCase();
    return choiceLists().flatMap(([name, labels]) => labels
        .filter((label, at) => labels.map(plain).indexOf(plain(label)) < at)
        .map((label) => `${name} offers "${label}" twice`));
}

function crowdedTabs() {
    const rows = shown('.tabs, .subtabs');
    const long = rows.filter((row) => row.children.length > TABS_MAX);
    return [
        ...long.map((row) => `the row "${row.ariaLabel}" has ${row.children.length} tabs`),
        ...(rows.length > ROWS_MAX ? [`${rows.length} rows of tabs`] : []),
    ];
}

function rawValues() {
    const known = new Set(apiValues);
    const isRaw = (text) => text.split(/,\s*| · |: | \(default\)/).some((part) => known.has(part))
        || /(^|[\s,:])[a-z][\w-]*=\S/.test(text);
    const cells = textNodes().filter((node) => node.parentElement.closest('#content :is(td, dd)'));
    const choices = choiceLists().flatMap(([name, labels]) => labels.map((label) => [name, label]));
    const isName = (text) => /^[a-z][a-z0-9_.-]*( \*)?$/.test(text);
    const labels = shown('.input > label[for], .input > legend, .settings-list td:first-child');
    return [
        ...cells.map((node) => node.data.trim()).filter(isRaw).map((text) => `the API's value "${text}" stands in a cell`),
        ...choices.filter(([, label]) => isRaw(label)).map(([name, label]) => `${name} offers the API's value "${label}"`),
        ...labels.map((label) => label.innerText.trim()).filter(isName).map((text) => `the API's name "${text}" is a label`),
        ...textNodes().filter((node) => /\[object |^undefined$|^NaN\b/.test(node.data))
            .map((node) => `"${node.data}" is no text`),
    ];
}

return [...new Set([...brokenWords(), ...repeatedChoices(), ...crowdedTabs(), ...(apiValues ? rawValues() : [])])];
