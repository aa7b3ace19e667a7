// Shows tags in their colours.
import { tagStyle } from '../app/cluster-options';
import { splitTags } from '../core/resource';
import { hueOfTag } from '../core/tag-style';

const TREE_TAGS = 3;

function Tag({ tag, shape = 'full' }: { tag: string; shape?: string }) {
    const colours = tagStyle.value.colours.get(tag.toLowerCase());
    return (
        <span class={`tag hue${hueOfTag(tag)} ${shape}`} style={colours && { ...colours }} title={tag}>
            {shape === 'full' && tag}
        </span>
    );
}

export function Tags({ tags }: { tags: string }) {
    return (
        <>
            {splitTags(tags).map((tag) => (
                <Tag tag={tag} />
            ))}
        </>
    );
}

/** The first tags, in the shape that the cluster's options choose. */
export function TreeTags({ tags }: { tags: string }) {
    const { shape } = tagStyle.value;
    const shown = shape === 'none' ? [] : splitTags(tags).slice(0, shape === 'full' ? 1 : TREE_TAGS);
    return (
        <>
            {shown.map((tag) => (
                <Tag tag={tag} shape={shape} />
            ))}
        </>
    );
}
