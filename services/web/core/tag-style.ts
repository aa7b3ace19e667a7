// The colours of tags.

export const TAG_HUES = 8;

export interface TagColours {
    background: string;
    color: string;
}

export interface TagStyle {
    /** How the tree draws a tag: full, circle, dense or none. */
    shape: string;
    colours: Map<string, TagColours>;
}

/** Returns the number of the tag's colour in the palette. It depends only on the name. */
export function hueOfTag(tag: string): number {
    let hash = 0;
    for (let index = 0; index < tag.length; index++) hash = (hash * 33 + tag.charCodeAt(index)) % 65521;
    return hash % TAG_HUES;
}

/** Chooses black or white by the relative luminance of WCAG. */
function textOn(background: string): string {
    const [red, green, blue] = [0, 2, 4].map(
        (at) => (parseInt(background.slice(at, at + 2), 16) / 255) ** 2.2,
    );
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue > 0.179 ? '000000' : 'ffffff';
}

/** Reads the option tag-style, which the API gives as an object or as a property string. */
export function parseTagStyle(option: unknown): TagStyle {
    const pairs = typeof option === 'string' ? option.split(',').map((part) => part.split('=')) : undefined;
    const parts: Record<string, string | undefined> = pairs
        ? Object.fromEntries(pairs)
        : { ...(option as object) };
    const colours = new Map<string, TagColours>();
    for (const entry of parts['color-map']?.split(';') ?? []) {
        const [, tag, background, text] = /^(.+?):([0-9a-f]{6})(?::([0-9a-f]{6}))?$/i.exec(entry) ?? [];
        if (tag)
            colours.set(tag.toLowerCase(), {
                background: `#${background}`,
                color: `#${text ?? textOn(background)}`,
            });
    }
    return { shape: parts.shape ?? 'circle', colours };
}
