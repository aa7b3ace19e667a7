// Names a key for the shortcuts.

export interface Press {
    key: string;
    code: string;
    shiftKey: boolean;
}

/** A Latin layout decides by its letter. With any other script, or an input method, the position of the key decides. */
export function nameOfKey({ key, code, shiftKey }: Press): string {
    if (key !== 'Process' && /^[ -~]+$/.test(key)) return key;
    if (code === 'Slash') return shiftKey ? '?' : '/';
    const letter = /^Key([A-Z])$/.exec(code)?.[1];
    return (shiftKey ? letter : letter?.toLowerCase()) ?? key;
}
