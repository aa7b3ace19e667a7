// Lets tests/web/test_rights.py press the controls of the page. It records each answer with the status 403.
const [password] = arguments;
// The name of a setting opens the same form as the button in its row.
const CONTROLS = 'button:not(.settings-list .link), a[href], input[type=checkbox]:not(form *)';
// A console is another document, whose requests this script does not see.
const LEFT_OUT = /^(Cancel|Close|Copy|Help|Discard|Console(: .*)?)$/;
const TEXTS = { tokenid: 'pressed', path: '/', email: 'ann@example.com', cidr: '192.0.2.0/24', growth: '0.01', size: '1',
    'disk-size': '1', 'mount-path': '/srv', dport: '22', from: '192.0.2.1', to: '192.0.2.2', value: '123456' };
const all = (selector, top = document) => [...top.querySelectorAll(selector)].filter((one) => one.checkVisibility());
const pause = () => new Promise((done) => setTimeout(done, 10));
const nameOf = (one) => (one.getAttribute('aria-label') || one.innerText || one.name || '').trim().split('\n')[0];
let [open, refused, changes] = [0, [], 0];

const plain = fetch;
window.fetch = async (url, options) => {
    const call = `${options?.method ?? 'GET'} ${String(url).replace(/.*api2\/json/, '')}`;
    open++;
    try {
        const answer = await plain(url, options);
        if (answer.status === 403) refused.push(`${call}: ${(await answer.clone().json()).message.trim()}`);
        if (answer.ok && !call.startsWith('GET') && !`${url} ${options.body}`.includes('preview=1')) changes++;
        return answer;
    } finally {
        setTimeout(() => open--, 5);
    }
};

/** A task that does not end, such as the shutdown of a VM without a system, must not hold up the test. */
async function settle() {
    for (let calm = 0, end = Date.now() + 3000; calm < 3 && Date.now() < end; await pause())
        calm = open || all('.skeleton, dialog [role=status]').length ? 0 : calm + 1;
}

function type(input, text) {
    input.value = text;
    input.dispatchEvent(new Event('input', { bubbles: true }));
}

/** Gives a form what it needs. An edit sends only changes, so it gets one. */
async function fill(form) {
    const isEdit = form.querySelector('[type=submit]')?.innerText === 'Save';
    for (const input of all('input[type=password]', form)) type(input, password);
    for (const input of all('input[aria-required=true], input[required], [name=growth], .fw-explain [name=dport]', form))
        if (!input.value) type(input, TEXTS[input.name] ?? (input.inputMode === 'numeric' ? '100' : 'pressed'));
    for (const select of all('select[aria-required=true]', form).filter(({ value }) => !value)) {
        select.selectedIndex = select.length - 1;
        select.dispatchEvent(new Event('change', { bubbles: true }));
    }
    await pause();
    for (const set of all('.input-choices:not(:has(:checked))', form))
        (set.querySelector('[value=PVEVMUser]') ?? set.querySelector('input'))?.click();
    const typed = all('label.field', form).map((label) => [/^Type (.*) to confirm/.exec(label.innerText), label]);
    for (const [match, label] of typed) if (match) type(label.querySelector('input'), match[1]);
    const [text] = all('[name=comment], [name=description], [name=display-name], [name=notes], [name=addTags]', form);
    const [first] = all('[type=text]', form);
    if (text) type(text, `pressed${Date.now()}`);
    else if (isEdit && all('[type=checkbox]', form).length) all('[type=checkbox]', form).at(-1).click();
    else if (isEdit && first) type(first, String(Number(first.value) + 1 || 1));
    await settle();
}

/** An open question or menu hides all other controls. */
function listControls() {
    for (const fold of all('.settings-rare')) fold.open = true;
    const [top] = all('dialog[open], [role=menu]');
    const found = top ? all(CONTROLS, top) : all(`:is(#content, .top) :is(${CONTROLS})`);
    return found.filter((one) => !one.matches('[aria-disabled], [target], [download], .skip, .top > :last-child') &&
        (top?.matches('dialog') || !one.disabled) && !LEFT_OUT.test(nameOf(one)));
}

/** Tells the same control on several pages apart from controls with the same name. */
function describe(one) {
    const box = one.closest('dialog, [role=menu], .side-panel, .head, .top');
    const title = box?.matches('dialog, .side-panel') ? box.querySelector('h2').innerText : '';
    const isShared = box?.matches('dialog, [role=menu], .head, .top');
    const href = one.matches('a') ? one.pathname + one.search : null;
    return { name: nameOf(one), title, href, isShared: !!isShared, inMenu: !!box?.matches('[role=menu]') };
}

async function press({ name, title }) {
    // The title may have changed, because it names the newest snapshot or backup.
    const find = () => listControls().find((one) => nameOf(one) === name && !describe(one).title === !title);
    const form = find()?.type === 'submit' && find().form;
    if (form) await fill(form);
    const control = find();
    control?.click();
    await settle();
    return Boolean(control) && !control.disabled;
}

/** Shows the address, presses the controls in turn, and returns those that are there afterwards. */
window.pressControls = async (address, controls) => {
    document.body.dispatchEvent(new Event('pointerdown', { bubbles: true }));
    for (const button of all('.notice > button:last-child, .form-buttons > button:first-of-type:not(.main)')) button.click();
    history.pushState(null, '', address);
    dispatchEvent(new PopStateEvent('popstate'));
    await settle();
    let pressed = true;
    for (const control of controls) pressed &&= await press(control);
    const denials = all('.notice, .form-problems').map((one) => one.innerText).filter((text) => /Permission check/.test(text));
    const result = { pressed, changes, refused: [...refused, ...denials], controls: listControls().map(describe),
        path: location.pathname };
    [refused, changes] = [[], 0];
    return result;
};
